"""Runs tests as `python3 -m unittest` does, and reports skips to ctest: run.py MODULE.CLASS"""
import sys
import unittest
from pathlib import Path

# The module is in the working directory. It imports those of other subjects as FOLDER.MODULE.
sys.path[1:1] = [str(Path.cwd()), str(Path(__file__).resolve().parents[1])]
result = unittest.main(module=None, exit=False, buffer=True, verbosity=2).result
for _, reason in result.skipped:
    print(f"SKIPPED: {reason}")
if not result.wasSuccessful() or not (result.testsRun or result.skipped):
    sys.exit(1)
sys.exit(77 if result.skipped else 0)
