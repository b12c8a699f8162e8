"""Short runs of year.py. ROOST_SEED chooses others."""
import pytest

from roost import SEED
from year import live_a_year

pytestmark = pytest.mark.slow


def test_a_sites_year():
    live_a_year(SEED, steps=30, archive="none")


def test_a_year_of_shared_folders():
    live_a_year(SEED, steps=24, archive="none", favoured=("create", "share", "change_group", "choose_subscription", "rename_folder", "restore_folder", "move"))


def test_bad_days_of_its_hosts():
    live_a_year(SEED, steps=16, favoured=("create", "set_wrong_clock", "fill_disk", "damage_file", "reinstall_host"))
