"""What some tests need from the machine. If it is missing, the test is skipped with the reason."""
import os
import shutil
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[3] / "build/tools"
INSTALL = "run scripts/install-test-tools"


def program(name):
    if path := shutil.which(name, path=f"{TOOLS}/usr/bin:{TOOLS}/usr/sbin") or shutil.which(name):
        return path
    raise unittest.SkipTest(f"{name} is not installed; {INSTALL}")


def conda_program(name):
    """A program from conda-forge, in one of the directories that KVHOST_PROGRAMS lists."""
    if path := shutil.which(name, path=os.environ.get("KVHOST_PROGRAMS", "")):
        return path
    raise unittest.SkipTest(f"conda-forge's {name} is not in a directory of KVHOST_PROGRAMS")


def unpacked(path):
    """A path of a Debian package that scripts/install-test-tools unpacks."""
    if not (TOOLS / path).exists():
        raise unittest.SkipTest(f"/{path} is not unpacked; {INSTALL}")
    return TOOLS / path


def object_store_program(name):
    """conda-forge's `weed` or `rclone`."""
    if not (path := TOOLS / "object-store/bin" / name).exists():
        raise unittest.SkipTest(f"conda-forge's {name} is not installed; "
                                f"install micromamba and {INSTALL}")
    return path


def node_modules():
    """The folder with the packages of tests/npm."""
    if not (TOOLS / "npm/node_modules").exists():
        raise unittest.SkipTest(f"the npm packages are not installed; {INSTALL}")
    return TOOLS / "npm/node_modules"


def release(version):
    """The folder with the programs and plugins of an earlier release."""
    if version not in os.environ.get("KVHOST_RELEASES", version).split():
        raise unittest.SkipTest(f"this tier does not have release {version}; "
                                "list the test in tests/gate/tests.txt")
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kvhost-releases"
    if not (cache / version).exists():
        raise unittest.SkipTest(f"release {version} is not built; run scripts/build-releases")
    return cache / version


def denied(feature):
    """The skip to raise after the kernel has refused a feature that needs root."""
    if os.geteuid() != 0:
        return unittest.SkipTest(f"root is needed for {feature}")
    return unittest.SkipTest(f"[kernel] the kernel does not allow {feature}")
