"""The keys that `roost setup` of 0.5.0 gave a new site. Tests of that release use them instead of the keys of today's setup."""

SHARED = {"admins": "admin", "command_accounts": "admin", "strict_logins": "yes", "restrict_backends": "yes", "privileged_networks": "192.0.2.0/24",
          "strict_accounts": "yes", "strict_revocations": "yes", "sandbox": "yes"}
FRONTEND = {**SHARED, "virtdomains": "userid", "defaultdomain": "example.org", "deleteright": "c"}
BACKEND = {**FRONTEND, "sieve_senders": "own", "spam_to_junk": "yes"}
COMMANDS = {"strict_revocations": "yes", "deleteright": "c"}


def apply(m):
    """M has login processes and restrict_backends, and is not started. The caller gives its frontends the keys FRONTEND."""
    assert m.separated and m.restrict_backends
    m.mupdate.values.update(SHARED)
    for member in m.members.values():
        member.values.update(BACKEND)
    with open(m.config, "a") as f:
        f.writelines(f"{key}: {value}\n" for key, value in COMMANDS.items())
