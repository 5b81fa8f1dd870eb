# Each target runs the script of the same name.
.PHONY: build run test lint bench package install
build run test lint bench package install:
	./scripts/$@
