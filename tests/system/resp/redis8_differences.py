"""Where Redis 8 has departed from Redis 7.2, which the node follows."""

# Redis 8 checks their arguments before it looks for the key.
CHECKED_FIRST = {b"bitcount", b"bitpos"}


def is_same(words, ours, theirs):
    return (words[0].lower() in CHECKED_FIRST and theirs.startswith(b"-ERR")
            and ours in (b":0\r\n", b":-1\r\n"))


def is_comparable(words):
    name, *rest = (word.lower() for word in words)
    if name.startswith(b"eval"):
        return not CHECKED_FIRST.intersection(rest)
    # Redis 8.0 does not answer a failed login while an earlier reply is unsent.
    if name == b"auth" or (name == b"hello" and b"auth" in rest):
        return False
    # It reads a client's name only up to a zero byte.
    if b"setname" in rest and b"\0" in b"".join(rest):
        return False
    # COMMAND GETKEYS needs one argument less.
    return not (name == b"command" and len(rest) == 2 and rest[0] == b"getkeys")


def comparable(commands):
    return list(filter(is_comparable, commands))
