"""Control of a backend's slow reads of bodies (src/engine/store/body/body_slow.c)."""
import contextlib
import os
import pathlib
from collections.abc import Iterator
from unittest import mock

import scratch
from roost import wait_for


class SlowReads:
    def __init__(self) -> None:
        self.dir = pathlib.Path(scratch.directory("roost-reads."))
        (self.dir / "started").touch()

    def environment(self) -> contextlib.AbstractContextManager:
        """Backends that are started within it are under this control."""
        return mock.patch.dict(os.environ, ROOST_SLOW_READS=str(self.dir))

    def threads(self) -> list[str]:
        """The thread of each slow read so far, except the indexer's."""
        return [name for name in (self.dir / "started").read_text().split() if name != "indexer"]

    @contextlib.contextmanager
    def slow(self, ms: int = 200) -> Iterator[None]:
        """No body is in memory, and each read takes MS. No event loop may do such a read."""
        (self.dir / "delay").write_text(str(ms))
        try:
            yield
        finally:
            (self.dir / "delay").unlink()
        assert not [name for name in self.threads() if name.startswith("loop")]

    @contextlib.contextmanager
    def hanging(self) -> Iterator[None]:
        """No body is in memory, and no read ends before the block does."""
        (self.dir / "hold").touch()
        try:
            with self.slow(0):
                yield
        finally:
            (self.dir / "hold").unlink()

    @contextlib.contextmanager
    def held(self, c, request: bytes | str) -> Iterator[None]:
        """Send REQUEST on C. The block runs after a slow read has begun, and no slow read ends before the block does."""
        before = len(self.threads())
        (self.dir / "hold").touch()
        try:
            c.send(request)
            wait_for(lambda: len(self.threads()) > before, "a read has begun")
            yield
        finally:
            (self.dir / "hold").unlink()
