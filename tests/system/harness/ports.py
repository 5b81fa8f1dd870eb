"""Ports on 127.0.0.1 and ::1, which all concurrent tests share."""
import atexit
import socket


def free_port():
    """Reserves a port until this process exits, for a server that sets SO_REUSEADDR.

    The kernel gives no other socket a port that is bound, even if nothing listens on it.
    """
    has_ipv6 = socket.has_dualstack_ipv6()
    holder = socket.socket(socket.AF_INET6 if has_ipv6 else socket.AF_INET)
    atexit.register(holder.close)
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if has_ipv6:
        holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    holder.bind(("", 0))
    return holder.getsockname()[1]
