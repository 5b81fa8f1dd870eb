"""Installs editions of the plugin tests/support/plugins/live."""
import json
import shutil

from nodes import BUILD

BUILT = BUILD / "tests/plugins/live"


def edition(name):
    built = (BUILT / "live.so").read_bytes()
    return built.replace(b"EDITION=000000", f"EDITION={name:0>6}".encode())


def install(node):
    """Gives the node a plugin directory with edition 0, and returns the plugin's path."""
    folder = node.config_file.with_suffix(".plugins")
    shutil.copytree(BUILT, folder)
    (folder / "beside.txt").write_text("found")
    node.config["node.plugin_path"] = [str(folder)]
    return folder / "live.so"


def ask(node, *words):
    """Returns the answer to a service's command."""
    return json.loads(node.kvctl("--output", "json", "service", *words).stdout)
