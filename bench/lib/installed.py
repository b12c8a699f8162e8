"""What an installed daemon gets from its systemd unit."""
import pathlib
import re

UNIT = pathlib.Path(__file__).resolve().parents[2] / "packaging" / "systemd" / "service.common"


def environment() -> dict[str, str]:
    return dict(re.findall(r"(?m)^Environment=(\w+)=(.*)", UNIT.read_text()))
