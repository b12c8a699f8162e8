/* site_resolver.c - gives Postfix this host's Unbound, because DANE needs a resolver that validates DNSSEC. The host's
 * own resolv.conf stays, since DHCP may manage it and the cluster's names may be private. A drop-in of systemd mounts
 * another over the copy in Postfix's chroot instead. A Postfix with a relayhost keeps the host's resolver, because the
 * relay's name may be private too.
 *
 * A second drop-in raises the journal's rate limit for the unit, because `roost trace` needs every line. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "site_setup.h"

#define POSTFIX_RESOLVER INSTALLED_DIR "/postfix-resolv.conf"
#define CHROOT_RESOLVER "/var/spool/postfix/etc/resolv.conf"

static const char resolver_text[] =
	"# From `roost setup`: Postfix asks this host's Unbound.\nnameserver 127.0.0.1\noptions edns0 trust-ad\n";
/* Before each start, Debian 12 changes the mode of the copy, so the mount cannot be read-only. Debian 13 replaces the
 * copy if it differs from /etc/resolv.conf, so that file is covered too. */
static const char resolver_drop_in[] =
	"# From `roost setup`.\n[Unit]\nAfter=unbound.service\n\n[Service]\nBindPaths=" POSTFIX_RESOLVER
	":" CHROOT_RESOLVER " " POSTFIX_RESOLVER ":/etc/resolv.conf\n";
static const char log_drop_in[] =
	"# From `roost setup`: by default, the journal drops lines that `roost trace` needs.\n"
	"[Service]\nLogRateLimitIntervalSec=30s\nLogRateLimitBurst=10000000\n";

struct drop_in_change {
	bool avoids_restart;
	bool has_changed;
};

/* A drop-in takes effect at the next start, and a restart refuses clients. Until then, a copy of the resolver's file
 * can stand in for the mount, but nothing can undo a mount. */
static bool prepare_drop_in(struct setup *s, const char *text, const struct drop_in_change *change, struct fault *why)
{
	if (!change->avoids_restart || text == NULL)
		return setup_unit_mark(s, "postfix", why);
	return text != resolver_drop_in || file_replace(CHROOT_RESOLVER, bytes_of(resolver_text), 0644, why);
}

/* Writes the drop-in NAME, or removes it if TEXT is NULL. Postfix runs in postfix@-.service on Debian 12, and in
 * postfix.service on Debian 13. */
static bool set_postfix_drop_in(struct setup *s, const char *name, const char *text, struct drop_in_change *change,
                                struct fault *why)
{
	static const char *const units[] = { "postfix.service", "postfix@-.service" };

	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		const char *dir = arena_printf(&s->arena, "/etc/systemd/system/%s.d", units[i]);
		const char *path = arena_printf(&s->arena, "%s/%s", dir, name);

		if (setup_exists(path) == (text != NULL))
			continue;
		change->has_changed = true;
		if (!prepare_drop_in(s, text, change, why))
			return false;
		(void)printf("%s %s\n", text != NULL ? "wrote" : "removed", path);
		if (text == NULL && unlink(path) != 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
		if (text != NULL && !(file_make_dirs(dir, 0755, why) && file_replace(path, bytes_of(text), 0644, why)))
			return false;
	}
	return true;
}

static bool postfix_sends_from_chroot(struct setup *s)
{
	const char *answer = setup_run(s, SETUP_ARGS("postconf", "-Fh", "smtp/unix/chroot"), NULL, NULL);

	return bytes_equal_str(bytes_of(answer), "y") && setup_exists(CHROOT_RESOLVER);
}

bool site_resolver_apply(struct setup *s, bool has_clients, struct fault *why)
{
	const char *relay = setup_run(s, SETUP_ARGS("postconf", "-xh", "relayhost"), NULL, why);
	const bool is_wanted = relay != NULL && relay[0] == '\0' && setup_find_program(s, "unbound") != NULL;
	struct drop_in_change change = { .avoids_restart = has_clients && postfix_sends_from_chroot(s) };

	if (relay == NULL ||
	    (is_wanted && !setup_exists(POSTFIX_RESOLVER) &&
	     !file_replace(POSTFIX_RESOLVER, bytes_of(resolver_text), 0644, why)) ||
	    !set_postfix_drop_in(s, "roost-resolver.conf", is_wanted ? resolver_drop_in : NULL, &change, why) ||
	    !set_postfix_drop_in(s, "roost-log.conf", log_drop_in, &change, why))
		return false;
	if (change.has_changed && !setup_unit_is_marked(s, "postfix"))
		(void)printf(
			"Postfix keeps running. Run `systemctl restart postfix` at a quiet time, so that these drop-ins take full effect (see reference/setup.md).\n");
	return !change.has_changed || setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL;
}

static bool postfix_lacks_resolver_mount(struct setup *s)
{
	struct bytes text;
	const char *mounts;
	uint64_t pid;

	if (!setup_exists("/etc/systemd/system/postfix.service.d/roost-resolver.conf") ||
	    !setup_read(s, "/var/spool/postfix/pid/master.pid", &text, NULL) ||
	    !bytes_to_u64(bytes_trim(text), INT32_MAX, &pid))
		return false;
	mounts = arena_printf(&s->arena, "/proc/%d/mountinfo", (int)pid);
	return setup_run(s, SETUP_ARGS("grep", "-qF", "/postfix-resolv.conf", mounts), NULL, NULL) == NULL;
}

void site_resolver_print_advice(struct setup *s)
{
	if (postfix_lacks_resolver_mount(s))
		(void)printf(
			"  - Run `systemctl restart postfix` at a quiet time. Until then, a change of the network can turn off DANE.\n");
}
