"""Adapts gRPC to forked processes and to gevent."""

import importlib
import os
import sys
import threading
import weakref

import grpc.aio

from ._errors import StentorError

open_async_channels: weakref.WeakSet[grpc.aio.Channel] = weakref.WeakSet()
_has_poller = _has_lost_poller = _cooperates = False


def _before_fork() -> None:
    global _has_poller
    # `grpc.aio` polls in one thread per process, which can outlive the last channel.
    _has_poller = bool(open_async_channels) or any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def _after_fork_in_child() -> None:
    global _has_lost_poller
    _has_lost_poller |= _has_poller


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_child=_after_fork_in_child)


def has_lost_poller() -> bool:
    """Whether any use of `grpc.aio` would hang or crash this process."""
    return _has_lost_poller


def forked() -> StentorError:
    return StentorError(
        "FORKED",
        "this process was forked after a call of an AsyncBackend, which gRPC's asyncio client does not survive; "
        "make the first call after the fork, or start workers with `spawn` or `forkserver`",
    )


def cooperate_with_gevent() -> None:
    """Without this, a waiting call stops all greenlets. It must run before the first channel is opened."""
    global _cooperates
    monkey = sys.modules.get("gevent.monkey")
    if not _cooperates and monkey and monkey.is_module_patched("threading"):
        _cooperates = True
        importlib.import_module("grpc.experimental.gevent").init_gevent()
