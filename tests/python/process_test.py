"""The interpreter around the package: signals, the GIL, fork and exit, and stores that fail."""

import asyncio
import os
import signal
import socket
import time
import unittest
import unittest.mock

from case import PackageTestCase, lakestream, numbered, values
from testlib.common import wait_until
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio
from testlib.servers.tcp_proxy import TcpProxy


class Interpreter(PackageTestCase):
    def test_a_forked_child_gets_an_error_and_can_open_its_own(self):
        output = self.python("""
            import asyncio, os, sys, lakestream
            lake = lakestream.open("data")
            stream = lake.create_stream("t")
            asyncio.run(stream.append_async("parent"))
            reader, cursor, table = stream.read(), stream.log().cursor("c"), stream.arrow()
            stream.append("parent")
            next(cursor)  # it buffers the second record
            if os.fork() == 0:
                for call in (lake.list_streams, lake.close, lambda: stream.append("x"), reader.poll, cursor.poll,
                             table.__arrow_c_stream__, lambda: asyncio.run(stream.read_async())):
                    try:
                        call()
                    except lakestream.ForkError:
                        print("refused")
                del lake, stream, reader, cursor, table, call
                lakestream.open("data").stream("t").append("child")
                sys.exit(7)
            print(os.waitstatus_to_exitcode(os.wait()[1]))
            cursor.commit(0)
            stream.append("parent")
            print(*[record.value.decode() for record in stream.read()])
        """)
        self.assertEqual(output, "refused\n" * 7 + "7\nparent parent child parent\n")

    def test_exit_while_daemon_threads_are_inside_the_library(self):
        for _ in range(3):
            self.python("""
                import threading, time, lakestream
                stream = lakestream.open("data", maintenance=True).create_stream("t", exist_ok=True)
                def repeat(call):
                    while True:
                        try:
                            call()
                        except lakestream.Error:
                            pass
                class Slow:
                    def __del__(self, sleep=time.sleep):
                        sleep(0.1)  # the threads wake up while the interpreter is finalizing
                slow = Slow()
                reader = stream.read(follow=True)
                for call in (lambda: next(reader), lambda: stream.append_many([b"x" * 99999], compression="gzip")):
                    threading.Thread(target=repeat, args=(call,), daemon=True).start()
                stream.append("x")
            """)

    def test_calls_from_a_finalizer_at_exit(self):
        output = self.python("""
            import lakestream
            class Application:
                def __init__(self):
                    self.lake = lakestream.open("data")
                    self.stream = self.lake.create_stream("t")
                    self.stream.append("x")
                    self.reader = self.stream.read()
                def __del__(self):
                    for call in (lambda: self.stream.append("y"), self.stream.read, self.reader.poll):
                        try:
                            call()
                        except lakestream.PreconditionFailedError:
                            print("refused")
                    self.lake.close()
                    print("closed")
            application = Application()
        """)
        self.assertEqual(output, "refused\n" * 3 + "closed\n")

    def test_interrupting_a_cursor_anywhere_skips_no_record(self):
        self.open().create_stream("t").append_many(numbered(100_000))
        output = self.python("""
            import signal, lakestream
            cursor = lakestream.open("data").stream("t").log().cursor("c")
            cursor.ack(next(cursor))
            def interrupt(number, frame):
                if frame.f_code.co_name in ("_fill", "locked", "_refill", "_take"):
                    raise KeyboardInterrupt
            signal.signal(signal.SIGALRM, interrupt)
            signal.setitimer(signal.ITIMER_REAL, 0.002, 0.002)
            seen, interruptions = set(), 0
            while True:
                try:
                    seen.update(record.offset for record in cursor)
                    break
                except KeyboardInterrupt:
                    interruptions += 1
            signal.setitimer(signal.ITIMER_REAL, 0)
            cursor.close()
            print(len(seen), cursor.position, interruptions > 0)
        """)
        self.assertEqual(output, "99999 1 True\n")

    def test_an_interrupted_reader_releases_its_lock(self):
        self.open().create_stream("t").append_many(numbered(1))
        output = self.python("""
            import signal, threading, lakestream
            reader = lakestream.open("data").stream("t").read()
            list(reader)
            def interrupt(number, frame):
                if frame.f_code.co_name in ("_fill", "locked", "_refill"):
                    raise KeyboardInterrupt
            signal.signal(signal.SIGALRM, interrupt)
            signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
            for _ in range(500):
                try:
                    while True:
                        reader.poll()
                except KeyboardInterrupt:
                    pass
            signal.setitimer(signal.ITIMER_REAL, 0)
            threading.Thread(target=lambda: print(reader.poll())).start()
        """)
        self.assertEqual(output, "[]\n")

    def test_an_interrupted_append_releases_its_lock(self):
        self.open().create_stream("t")
        output = self.python("""
            import itertools, signal, lakestream
            stream = lakestream.open("data").stream("t")
            def interrupt(number, frame):
                global armed
                if armed and frame.f_code.co_name in ("chunks", "locked", "_stop_waiting"):
                    armed = False
                    raise KeyboardInterrupt
            armed, interruptions = False, 0
            signal.signal(signal.SIGALRM, interrupt)
            signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
            for _ in range(200):
                armed = True
                try:
                    stream.append_many(itertools.repeat(bytearray(1)))  # the lock is taken for each mutable record
                except KeyboardInterrupt:
                    interruptions += 1
            signal.setitimer(signal.ITIMER_REAL, 0)
            print(interruptions)
        """)
        self.assertEqual(output, "200\n")

    def test_ctrl_c_while_a_store_is_being_opened(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.config(metadata=f"postgres://lake@127.0.0.1:{silent.getsockname()[1]}/lake")
            process = self.start_python("""
                import signal, lakestream
                signal.signal(signal.SIGINT, signal.default_int_handler)
                lakestream.open("lake.toml")
            """)
            silent.settimeout(120)
            with silent.accept()[0]:
                process.send_signal(signal.SIGINT)
                self.assertEqual(process.wait(120), -signal.SIGINT, process.stderr.read())

    def test_exit_waits_for_an_abandoned_open(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.config(metadata=f"postgres://lake@127.0.0.1:{silent.getsockname()[1]}/lake")
            process = self.start_python("""
                import asyncio, atexit
                atexit.register(lambda: print(lakestream._native.in_transition()))
                import lakestream
                async def main():
                    task = asyncio.create_task(lakestream.open_async("lake.toml"))
                    await asyncio.to_thread(input)
                    task.cancel()
                asyncio.run(main())
                print(lakestream._native.in_transition())
            """)
            silent.settimeout(120)
            with silent.accept()[0]:
                print(file=process.stdin, flush=True)
                self.assertEqual(process.stdout.readline(), "1\n")
        self.assertEqual((process.stdout.read(), process.wait(120)), ("0\n", 0))

    def test_a_call_that_fails_while_the_interpreter_finalizes(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.config(metadata=f"postgres://lake@127.0.0.1:{silent.getsockname()[1]}/lake")
            process = self.start_python("""
                import atexit, os, sys, threading, time, lakestream
                atexit.unregister(lakestream._catalog._close_at_exit)  # it would wait for the call
                class Finalizing:
                    def __del__(self, write=os.write, sleep=time.sleep, leave=os._exit):
                        write(1, b"finalizing\\n")
                        sleep(1)  # the call fails, and its thread asks for the GIL
                        leave(0)
                sys.finalizing = Finalizing()
                threading.Thread(target=lakestream.open, args=("lake.toml",), daemon=True).start()
                input()
            """)
            silent.settimeout(120)
            with silent.accept()[0]:
                print(file=process.stdin, flush=True)
                self.assertEqual(process.stdout.readline(), "finalizing\n")
        self.assertEqual(process.wait(120), 0, process.stderr.read())

    def test_acknowledged_records_survive_a_kill(self):
        process = self.start_python("""
            import itertools, lakestream
            stream = lakestream.open("data").create_stream("t")
            for n in itertools.count():
                print(stream.append(str(n)).offset)
        """)
        for _ in range(20):
            process.stdout.readline()
        process.kill()
        acknowledged = 20 + len(process.stdout.read().splitlines())
        self.assertEqual(values(self.open().stream("t").read())[:acknowledged], numbered(acknowledged))


class StalledStore(PackageTestCase):
    def setUp(self):
        super().setUp()
        server = self.enterContext(Minio())
        self.proxy = self.enterContext(S3Proxy(server.endpoint))
        self.enterContext(unittest.mock.patch.dict(os.environ, server.environment(), clear=True))
        sizes = 'max_entry_bytes = "2MiB"\ntarget_object_bytes = "1MiB"\nmax_queued_bytes = "4MiB"\n'
        # A hedged PUT would make up for a single refusal.
        writer = f"[writer]\n{sizes}put_hedge_fraction = 0.0\n"
        self.location = self.config(wal=server.url("wal", self.proxy.endpoint), extra=writer)
        self.stream = self.open(self.location).create_stream("t")
        self.addCleanup(self.proxy.resume)

    def test_waiting_releases_the_gil_and_yields_to_ctrl_c(self):
        self.stream.append("first")
        process = self.start_python("""
            import os, signal, threading, time, lakestream, pyarrow
            signal.signal(signal.SIGINT, signal.default_int_handler)
            stream = lakestream.open("lake.toml").stream("t")
            def query():
                try:
                    pyarrow.table(stream.arrow())
                finally:
                    time.sleep(0)
            print("open")
            input()
            for call in (lambda: next(stream.read("end", follow=True)), lambda: next(stream.read()), query,
                         lambda: stream.append("x"), lambda: stream.append_many([bytes(1024)] * 20_000)):
                # The timer's thread needs the GIL.
                threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGINT)).start()
                try:
                    call()
                except KeyboardInterrupt:
                    print("interrupted")
            next(stream.read("end", follow=True))
        """)
        self.assertEqual(process.stdout.readline(), "open\n")
        self.proxy.stall()
        print(file=process.stdin, flush=True)
        self.assertEqual([process.stdout.readline() for _ in range(5)], ["interrupted\n"] * 5)
        self.proxy.resume()
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(120), -signal.SIGINT)

    def test_a_full_write_buffer_does_not_block_the_event_loop(self):
        records = numbered(10_000, 1024)

        async def main():
            self.proxy.stall()
            task = asyncio.create_task(self.stream.append_many_async(records))
            for _ in range(100):
                await asyncio.sleep(0)
            self.assertFalse(task.done())
            self.proxy.resume()
            return await task

        self.assertEqual(asyncio.run(main()), [(0, 0, 10_000)])
        self.assertTrue(values(self.stream.read()) == records)

    def test_a_failure_leaves_a_prefix_that_is_reported(self):
        self.proxy.add_fault(
            "respond", method="PUT", count=-1, status=403, body="<Error><Code>AccessDenied</Code></Error>"
        )
        with self.assertRaises(lakestream.Error) as caught:
            self.stream.append("refused")
        self.assertNotIsInstance(caught.exception, lakestream.IndeterminateError)
        self.proxy.reset()
        records = numbered(20_000, 1024)

        def failing():
            yield from records[:10_000]
            self.proxy.add_fault("respond", method="PUT", status=403, body="<Error><Code>AccessDenied</Code></Error>")
            yield from records[10_000:]

        with self.assertRaises(lakestream.PartialAppendError) as caught:
            self.stream.append_many(failing())
        (span,) = caught.exception.stored
        self.assertTrue(values(self.stream.read()) == records[: span.end])


class LostResponse(PackageTestCase):
    def test_an_append_in_doubt_is_indeterminate(self):
        server = self.enterContext(Postgres())
        proxy = self.enterContext(TcpProxy(int(server.address.rsplit(":", 1)[1])))
        times = '[times]\npublish_deadline = "2s"\nindex_deadline = "1s"\n[writer]\nsettle_time = "1s"\n'
        log = self.open(self.config(metadata=server.new_url(proxy.address), extra=times)).create_stream("t").log()
        self.addCleanup(proxy.release)
        log.append("first")
        year = time.strftime("%Y/", time.gmtime()).encode()  # in the name of a WAL object
        proxy.hold_request(lambda data: b".write(" in data and year in data, everything=True)
        self.assertRaises(lakestream.IndeterminateError, log.append, "in doubt")
        proxy.release()

        def settled():
            try:
                log.settle()
            except lakestream.IndeterminateError:
                return False
            return True

        wait_until(settled, 120)
        self.assertIn(values(log.read()), ([b"first"], [b"first", b"in doubt"]))


if __name__ == "__main__":
    unittest.main()
