"""Probes for the benchmarks that can measure another executable than $ROOST, which may be too old for login processes or a site's rules."""
import subprocess

import site_rules


def has_login_command(executable: str) -> bool:
    return subprocess.run([executable, "login", "--help"], capture_output=True, check=False).returncode == 0


def has_murder_option(executable: str, option: str) -> bool:
    return option.encode() in subprocess.run([executable, "murder", "--help"], capture_output=True, check=False).stdout


def has_site_setup(executable: str) -> bool:
    """Whether its `roost setup` writes all the files from which a cluster takes the site's rules."""
    try:
        site_rules.written_by_setup(executable)
    except (subprocess.CalledProcessError, FileNotFoundError):
        return False
    return True
