"""Gives each operation a blocking form and an asyncio form.

An operation is written once, as a generator that yields what it waits for: a native operation, the future of a thread,
a number of seconds, or a function that may block for as many milliseconds as it is given. If the wait is interrupted
or cancelled, the generator is closed.
"""

import asyncio
import concurrent.futures
import functools
import itertools
import sys
import threading
import time
import warnings
import weakref
from collections.abc import Callable, Coroutine, Generator
from types import FrameType
from typing import Any, ParamSpec, TypeAlias, TypeVar

from . import _native

P = ParamSpec("P")
T = TypeVar("T")
_Step: TypeAlias = "_native.Pending[Any] | concurrent.futures.Future[Any] | float | Callable[[int], None]"
Steps: TypeAlias = Generator[_Step, None, T]

_SIGNAL_CHECK_MS = 50
_MAX_BLOCK_MS = 500
_MAX_LOOP_BLOCK_MS = 10


def result_of(pending: "_native.Pending[T]") -> Steps[T]:
    try:
        yield pending
    except GeneratorExit:
        pending.cancel()
        raise
    return pending.result()


def warn(*messages: str | None) -> None:
    """Issues warnings in the name of the package's caller."""
    for message in filter(None, messages):
        level = 1
        frame: FrameType | None = sys._getframe()
        while frame and frame.f_globals.get("__package__") == __package__:
            level, frame = level + 1, frame.f_back
        warnings.warn(message, stacklevel=level)


def locked(lock: threading.RLock, call: Callable[[], T]) -> T:
    """Replaces `with lock`, which in Python 3.14 keeps the lock for ever if Ctrl-C arrives just as it is acquired."""
    # The lock is an RLock only because that knows its owner. A nested call would see half of an update.
    if lock._is_owned():  # type: ignore[attr-defined]
        raise RuntimeError("reentrant call: a signal handler cannot use the reader that it has interrupted")
    try:
        lock.acquire()
        return call()
    finally:
        try:  # noqa: SIM105 (a signal handler could raise inside contextlib.suppress, before the release)
            lock.release()
        except RuntimeError:  # the wait for it was interrupted
            pass


def in_thread(call: Callable[[], T]) -> Steps[T]:
    """For the library's blocking calls. An interrupted call continues in the background."""
    future: concurrent.futures.Future[T] = concurrent.futures.Future()

    def work() -> None:
        try:
            future.set_result(call())
        except Exception as error:
            future.set_exception(error)

    future.set_running_or_notify_cancel()
    if sys.is_finalizing():  # starting a thread would wait for ever
        work()
    else:
        try:
            threading.Thread(target=work, name="lakestream", daemon=True).start()
        except RuntimeError:  # Python 3.12 starts no thread for an exit handler
            work()
    yield future
    return future.result()


def run(steps: Steps[T]) -> T:
    try:
        while True:
            step = next(steps)
            if isinstance(step, _native.Pending):
                while not step.wait(_SIGNAL_CHECK_MS):
                    pass
            elif isinstance(step, concurrent.futures.Future):
                while not step.done():
                    concurrent.futures.wait([step], _SIGNAL_CHECK_MS / 1000)
            elif callable(step):
                step(_MAX_BLOCK_MS)
            elif step > 0:
                time.sleep(step)
    except StopIteration as stop:
        result: T = stop.value
        return result
    finally:
        steps.close()


class _Waker:
    """Completes the futures of one event loop, through one file descriptor."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._completions = _native.Completions()
        self._futures: dict[int, asyncio.Future[None]] = {}
        self._tokens = itertools.count()
        loop.add_reader(self._completions.fileno(), self._wake)

    def _wake(self) -> None:
        for token in self._completions.take():
            future = self._futures.get(token)
            if future and not future.done():
                future.set_result(None)

    async def wait(self, pending: "_native.Pending[Any]") -> None:
        token = next(self._tokens)
        future = self._futures[token] = asyncio.get_running_loop().create_future()
        try:
            pending.notify(self._completions, token)
            await future
        finally:
            del self._futures[token]


_wakers: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Waker] = weakref.WeakKeyDictionary()


async def run_async(steps: Steps[T]) -> T:
    loop = asyncio.get_running_loop()
    waker = _wakers.get(loop) or _wakers.setdefault(loop, _Waker(loop))
    try:
        while True:
            step = next(steps)
            if isinstance(step, _native.Pending):
                await (asyncio.sleep(0) if step.wait(0) else waker.wait(step))
            elif isinstance(step, concurrent.futures.Future):
                # The generator takes the outcome from `step`.
                await asyncio.gather(asyncio.wrap_future(step), return_exceptions=True)
            elif callable(step):
                step(_MAX_LOOP_BLOCK_MS)  # awaiting would let later appends overtake this one
            else:
                await asyncio.sleep(step)
    except StopIteration as stop:
        result: T = stop.value
        return result
    finally:
        steps.close()


def blocking(operation: Callable[P, Steps[T]]) -> Callable[P, T]:
    @functools.wraps(operation)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return run(operation(*args, **kwargs))

    # help() shows the operation's signature, which should name the result.
    operation.__annotations__["return"] = operation.__annotations__["return"].__args__[-1]
    return call


def asynchronous(blocking_form: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
    operation: Callable[P, Steps[T]] = vars(blocking_form)["__wrapped__"]

    @functools.wraps(operation)
    async def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return await run_async(operation(*args, **kwargs))

    call.__name__ += "_async"
    call.__qualname__ += "_async"
    return call
