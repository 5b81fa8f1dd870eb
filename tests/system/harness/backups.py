"""What the tests of backups share. backup_remote_test.py checks that a node exports UPLOAD."""
import json

import live
from nodes import PATIENCE_S, kvctl

SUCCESS = "kvhost_backup_last_success_timestamp_seconds"
UPLOAD = "kvhost_backup_last_upload_timestamp_seconds"
FAILURES = "kvhost_backup_failures_total"


def with_backups(node, **options):
    """Adds or reconfigures the service backup. By default it acts only on command."""
    others = [one for one in node.config.get("service", []) if one["plugin"] != "backup"]
    options = {name: value if isinstance(value, int) else str(value)
               for name, value in ({"interval": "0s"} | options).items()}
    node.config["service"] = [*others, {"plugin": "backup", "options": options}]
    if "remote" in options:
        node.patience_s = 3 * PATIENCE_S  # one backup starts rclone many times
    return node


def now(node):
    """Makes a backup, and returns its name."""
    return live.ask(node, "backup", "now")["path"].rpartition("/")[2]


def listed(place):
    entries = json.loads(kvctl("--output", "json", "backup", "list", place).stdout)
    return {entry["name"]: entry for entry in entries}


def refusal(done):
    """The message of a command that must have failed."""
    assert done.returncode != 0 and "OK" not in done.stdout, done
    return done.stderr


def refused_now(node):
    return refusal(node.kvctl("service", "backup", "now", check=False))
