"""Where Valkey 8 and 9 have departed from Redis 7.2, which the node follows."""
import re

# Valkey's wording of an error, and Redis's.
WORDINGS = [(re.compile(theirs), ours) for theirs, ours in (
    (rb"No matching script\.\r", b"No matching script. Please use EVAL.\r"),
    (rb"calling command from", b"calling Redis command from"),
    (rb"Unknown command called", b"Unknown Redis command called"),
    (rb"This Valkey command", b"This Redis command"),
    (rb"Command arguments must", b"Lua redis lib command arguments must"),
    (rb"argument for this call", b"argument for this redis lib call"),
    (rb"Command '\w+' not allowed", b"Command not allowed"),
    (rb"Could not find scripting engine 'py'", b"Unexpected engine in script shebang: #!py"),
)]
# Valkey 9 leaves the digest out of the errors of EVAL.
DIGEST = re.compile(rb"script: [0-9a-f]{40}, on")
# A script can return an error's text, whose length then differs too.
ERROR_LENGTH = re.compile(rb"\$\d+\r\n(?=ERR )")
# Valkey checks their arguments before it looks for the key.
CHECKED_FIRST = {b"bitcount", b"bitpos", b"getex"}
# Valkey does not create a key that has already expired, so WATCH sees no change.
UNNOTICED_WRITE = ("DEL k", "SET k 1 EXAT 1")


def is_same(words, ours, theirs):
    for pattern, wording in WORDINGS:
        theirs = pattern.sub(wording, theirs)
    if words[0].lower() in CHECKED_FIRST and theirs.startswith(b"-ERR"):
        return ours.startswith(b"-ERR") or ours in (b":0\r\n", b":-1\r\n", b"$-1\r\n", b"_\r\n")
    ours, theirs = (ERROR_LENGTH.sub(b"$", DIGEST.sub(b"script: on", reply))
                    for reply in (ours, theirs))
    return ours == theirs


def is_comparable(words, is_in_transaction):
    """False if Valkey does something else for this command."""
    name, *rest = (word.lower() for word in words)
    if name.startswith(b"eval"):
        return not CHECKED_FIRST.intersection(rest)
    # Valkey 8.0 does not answer a failed login while an earlier reply is unsent.
    if name == b"auth" or (name == b"hello" and b"auth" in rest):
        return False
    # Valkey accepts a start without an end, and reads a client's name only up to a zero byte.
    if (name == b"bitcount" and len(rest) == 2) or (b"setname" in rest and b"\0" in b"".join(rest)):
        return False
    # Their errors have changed.
    if (name, *rest[:1]) in ((b"command", b"getkeys"), (b"client", b"kill")):
        return False
    # Valkey discards the transaction after these.
    return not is_in_transaction or not (
        name in (b"multi", b"watch") or (name, *rest[:1]) == (b"client", b"reply"))


def comparable(commands):
    kept, is_in_transaction = [], False
    for words in commands:
        if is_comparable(words, is_in_transaction):
            kept.append(words)
            if len(words) == 1 and words[0].lower() in (b"multi", b"exec", b"discard", b"reset"):
                is_in_transaction = words[0].lower() == b"multi"
    return kept
