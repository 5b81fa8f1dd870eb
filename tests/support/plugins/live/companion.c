/* A library that the plugin finds through $ORIGIN. */
__attribute__((visibility("default"))) int companion_number(void);
int companion_number(void) { return 42; }
