# Each target runs the script of the same name.
.PHONY: build run test lint bench
build run test lint bench:
	./scripts/$@
