/* setup_renew.c - `roost setup renew-due`, which a timer runs. It changes nothing but certificates: other files that a
 * newer release would write wait for the operator. */
#include <stdio.h>

#include "installed.h"
#include "setup_backends.h"
#include "site_roles.h"

/* Add a role's certificate CERT to F, if the folder has its KEY. */
static bool add_role_certificate(struct setup *s, struct setup_folder *f, const char *host, const char *stem,
                                 const char *key, const char *cert, struct fault *why)
{
	const char *original = arena_printf(&s->arena, "%s/private/%s%s.pem", s->dir, host, stem);

	return !setup_exists(original) || !setup_exists(arena_printf(&s->arena, "%s/%s", f->path, key)) ||
	       setup_folder_copy(s, f, cert, original, why);
}

/* Let F, whose path is set, have HOST's current certificates. A file that the operator has replaced is kept. */
static bool update_certificate(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	return add_role_certificate(s, f, host, ROLES_FRONTEND_STEM, ROLES_FRONTEND_KEY, ROLES_FRONTEND_CERT, why) &&
	       add_role_certificate(s, f, host, BACKENDS_STEM, BACKENDS_KEY, BACKENDS_CERT, why) &&
	       setup_folder_copy(s, f, "cert.pem", arena_printf(&s->arena, "%s/private/%s.pem", s->dir, host), why) &&
	       setup_folder_compare(s, f, why) && setup_folder_write(s, f, why);
}

/* Whether the installed file NAME equals the file ORIGINAL. */
static bool is_installed_as(struct setup *s, const char *original, const char *name)
{
	struct bytes ours, installed;

	return setup_read(s, original, &ours, NULL) &&
	       setup_read(s, arena_printf(&s->arena, "%s/%s", installed_dir(), name), &installed, NULL) &&
	       bytes_equal(ours, installed);
}

/* While the CA is being replaced, the daemons may not trust a new certificate yet. */
static bool install_own_certificate(struct setup *s, const char *host, struct fault *why)
{
	struct setup_folder f = { .path = installed_dir() };

	if (!is_installed_as(s, arena_printf(&s->arena, "%s/ca.pem", s->dir), "ca.pem"))
		return fault_set(why, FAULT_OPERATOR,
		                 "%s/ca.pem differs from %s/ca.pem; install this host's folder first", s->dir, f.path);
	return update_certificate(s, &f, host, why);
}

/* This host is the one whose key is installed. */
bool setup_renew_due(struct setup *s, struct fault *why)
{
	if (s->hosts.count == 0)
		return fault_set(why, FAULT_CLIENT, "%s has no plan; name the directory of `roost setup` with --dir",
		                 s->dir);
	if (!setup_make_certificates(s, why))
		return false;
	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];
		struct setup_folder f = { .path = arena_printf(&s->arena, "%s/hosts/%s", s->dir, host) };

		if (!update_certificate(s, &f, host, why))
			return false;
		if (is_installed_as(s, arena_printf(&s->arena, "%s/private/%s.key", s->dir, host), "key.pem") &&
		    !install_own_certificate(s, host, why))
			return false;
	}
	return true;
}

bool setup_schedule_renewal(struct setup *s, struct fault *why)
{
	if (setup_unit_is(s, "is-active", "roost-renew.timer"))
		return true;
	if (!setup_unit_start(s, "start", "roost-renew.timer", why))
		return false;
	(void)printf("roost-renew.timer: renews the cluster's certificates before they expire\n");
	return true;
}
