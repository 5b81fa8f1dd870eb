# Lua scripts.
# Long scripts run at a low priority, so beside other tests they would time out.
kvhost_add_python_tests(ALONE "^script_cost_test.(Work|Memory)$")
