"""A short run of year.py. ROOST_SEED chooses another one."""
from roost import SEED
from year import live_a_year


def test_a_sites_year():
    live_a_year(SEED, steps=30, archive="none")
