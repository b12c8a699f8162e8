"""Hashed passwords for Dovecot and Cyrus, by PAM. That is where both can cache a login: with a file of its own, Dovecot hashes at every login."""
import pathlib
import subprocess

PACKAGE = "libpam-pwdfile"
PASSWORD = "only-for-benchmarks"
ROUNDS = 65536  # as in Roost's default hash


def write(directory: str, users: list[str]) -> None:
    """SHA-512-crypt is the hash of PAM that is closest to SCRAM's."""
    command = ["openssl", "passwd", "-6", "-salt", f"rounds={ROUNDS}$bench", PASSWORD]
    hashed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    pam = pathlib.Path(directory, "pam.d")
    pam.mkdir()
    pathlib.Path(directory, "hashes").write_text("".join(f"{user}:{hashed}\n" for user in users))
    (pam / "other").write_text(f"auth required pam_pwdfile.so nodelay pwdfile={directory}/hashes\naccount required pam_permit.so\n")


def wrapper(directory: str) -> list[str]:
    """The words before a program that uses these passwords. They are for Tree.command(), whose mounts are private."""
    return ["sh", "-c", 'mount --bind "$0/pam.d" /etc/pam.d && exec "$@"', directory]
