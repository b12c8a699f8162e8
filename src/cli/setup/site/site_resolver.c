/* site_resolver.c - gives Postfix this host's Unbound, because DANE needs a resolver that validates DNSSEC. The host's
 * own resolv.conf stays, since DHCP may manage it and the cluster's names may be private. A drop-in of systemd mounts
 * another over the copy in Postfix's chroot instead. A Postfix with a relayhost keeps the host's resolver, because the
 * relay's name may be private too. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "site_setup.h"

#define POSTFIX_RESOLVER INSTALLED_DIR "/postfix-resolv.conf"

static const char resolver_text[] =
	"# From `roost setup`: Postfix asks this host's Unbound.\nnameserver 127.0.0.1\noptions edns0 trust-ad\n";
/* Before each start, Debian 12 changes the mode of the copy, so the mount cannot be read-only. Debian 13 replaces the
 * copy if it differs from /etc/resolv.conf, so that file is covered too. */
static const char drop_in_text[] =
	"# From `roost setup`.\n[Unit]\nAfter=unbound.service\n\n[Service]\nBindPaths=" POSTFIX_RESOLVER
	":/var/spool/postfix/etc/resolv.conf " POSTFIX_RESOLVER ":/etc/resolv.conf\n";

static bool set_resolver_drop_in(struct setup *s, const char *unit, bool is_wanted, bool *has_changed_r,
                                 struct fault *why)
{
	const char *dir = arena_printf(&s->arena, "/etc/systemd/system/%s.d", unit);
	const char *path = arena_printf(&s->arena, "%s/roost-resolver.conf", dir);

	if (setup_exists(path) == is_wanted)
		return true;
	*has_changed_r = true;
	if (!setup_unit_mark(s, "postfix", why))
		return false;
	(void)printf("%s %s\n", is_wanted ? "wrote" : "removed", path);
	if (is_wanted)
		return file_make_dirs(dir, 0755, why) && file_replace(path, bytes_of(drop_in_text), 0644, why);
	return unlink(path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
}

/* Postfix runs in postfix@-.service on Debian 12, and in postfix.service on Debian 13. */
bool site_resolver_apply(struct setup *s, struct fault *why)
{
	const char *relay = setup_run(s, SETUP_ARGS("postconf", "-xh", "relayhost"), NULL, why);
	const bool is_wanted = relay != NULL && relay[0] == '\0' && setup_find_program(s, "unbound") != NULL;
	bool has_changed = false;

	return relay != NULL &&
	       (!is_wanted || setup_exists(POSTFIX_RESOLVER) ||
	        file_replace(POSTFIX_RESOLVER, bytes_of(resolver_text), 0644, why)) &&
	       set_resolver_drop_in(s, "postfix.service", is_wanted, &has_changed, why) &&
	       set_resolver_drop_in(s, "postfix@-.service", is_wanted, &has_changed, why) &&
	       (!has_changed || setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL);
}
