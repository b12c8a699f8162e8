"""The keys that `roost setup` writes for a new site. Every cluster of the tests that has a frontend takes them from here, so a new default
reaches all of them. test_site_rules.py compares their files with setup's."""
import functools
import re
import subprocess
import tempfile
from pathlib import Path

DOMAIN = "example.org"
FILES = {"mupdate": "mupdate.conf", "backend": "backend-backenda1.conf", "frontend": "frontend.conf", "login": "login.conf", "commands": "admin.conf"}

# The keys in which a cluster on one machine must differ from an installed site, by their reason.
OWN_KEYS = {
    "Each cluster has its own daemons, at free ports":
        "member servername servers sync_peers metadata_server advertised_host mupdate_server status_from admin_listen mupdate_listen sync_listen "
        "imap_listen pop3_listen sieve_listen lmtp_listen http_listen api_listen",
    "Its files are in a temporary directory":
        "configdirectory partition-default users_file login_socket frontend_config",
    "It has its own accounts and secrets":
        "admins command_accounts proxyservers frontend_accounts mupdate_authname mupdate_password proxy_authname proxy_password "
        "ticket_key login_secret dkim_secret",
    "It needs no certificate on loopback, and stock clients would not trust one":
        "tls_server_cert tls_server_key tls_client_ca_file tls_public_dir acme_challenge_dir imaps_listen pop3s_listen https_listen",
    "No name in DNS leads to it, so links and records with the public name would be wrong":
        "public_name mx_hosts",
    "Postfix and Rspamd do not run beside it":
        "socketmap_listen dovecot_auth_listen policy_listen queue_socket mail_programs_file spam_filter_socket dkim_signer dkim_socket "
        "lmtp_admins privileged_accounts smtp_backend smtp_host smtp_auth_authname smtp_auth_password alert_to",
    "Backups need a storage and keys outside it":
        "backup_url backup_member backup_public_key backup_key_reminder archive_key_file",
    "Setup counts the cores of the machine":
        "writers",
}


def read_keys(path):
    return dict(re.findall(r"(?m)^([\w-]+): *(.*)$", Path(path).read_text()))


@functools.cache
def written_by_setup(executable):
    """All keys of a site on one host, by the names of FILES."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([executable, "setup", "--domain", DOMAIN, "--host", "127.0.0.1", "--files-only", "--dir", f"{directory}/site"],
                       stdin=subprocess.DEVNULL, capture_output=True, check=True)
        return {role: read_keys(f"{directory}/site/hosts/127.0.0.1/{name}") for role, name in FILES.items()}


def rules_of(executable, role):
    """The keys of ROLE, except for OWN_KEYS."""
    own = " ".join(OWN_KEYS.values()).split()
    return {key: value for key, value in written_by_setup(executable)[role].items() if key not in own}
