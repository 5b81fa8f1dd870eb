"""Runs tests as `python3 -m unittest` does, and reports skips to ctest: run.py MODULE.CLASS"""
import sys
import unittest

result = unittest.main(module=None, exit=False, buffer=True, verbosity=2).result
for _, reason in result.skipped:
    print(f"SKIPPED: {reason}")
if not result.wasSuccessful() or not (result.testsRun or result.skipped):
    sys.exit(1)
sys.exit(77 if result.skipped else 0)
