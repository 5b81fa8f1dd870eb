"""Compiles plugins from single source files, without CMake and without optimization."""
import os
import shutil
import subprocess
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]


def build_plugin(root, source, plugin):
    """Uses the SDK in the source tree `root`. Relative paths let the compiler cache find a hit."""
    compiler, standard = ((os.environ.get("CC", "cc"), "c11") if source.endswith(".c")
                          else (os.environ.get("CXX", "c++"), "c++20"))
    cache = ["ccache"] if shutil.which("ccache") else []
    compiled = plugin.with_suffix(".o")
    plugin.parent.mkdir(exist_ok=True)
    subprocess.run([*cache, compiler, f"-std={standard}", "-fPIC", "-fvisibility=hidden",
                    "-Isdk/include", "-c", source, "-o", compiled],
                   cwd=root, check=True, timeout=600)
    subprocess.run([compiler, "-shared", "-pthread", "-Wl,--version-script=cmake/plugin.version",
                    "-Wl,-z,defs", compiled, "-o", plugin], cwd=root, check=True, timeout=600)
