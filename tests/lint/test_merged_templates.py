"""Operators of 0.5.0 have edited some of the programs' files to raise the size of messages. That release has kept no copy with
which setup could merge those edits into a new version, so a changed template would stop their upgrade."""
import subprocess
from pathlib import Path

import pytest

import released
from roost import ROOT


@pytest.mark.parametrize("name", ["nginx-https.settings", "nginx-php.settings", "php-pool.settings", "roundcube-config.php", "rspamd-options.conf"])
def test_a_template_is_that_of_the_last_release(name):
    path = f"src/cli/setup/programs/files/{name}"
    shown = subprocess.run(["git", "-C", ROOT, "show", f"{released.LAST}:{path}"], capture_output=True, text=True, check=False)
    if shown.returncode != 0:
        pytest.skip("the repository's history lacks the last release")
    assert Path(ROOT, path).read_text() == shown.stdout
