"""Login processes for the benchmarks that can measure another executable than $ROOST, which may be too old to have them."""
import subprocess


def has_login_command(executable: str) -> bool:
    return subprocess.run([executable, "login", "--help"], capture_output=True, check=False).returncode == 0


def has_separate_option(executable: str) -> bool:
    return b"--separate" in subprocess.run([executable, "murder", "--help"], capture_output=True, check=False).stdout
