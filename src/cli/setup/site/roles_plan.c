/* roles_plan.c - `roost setup separate`. All backends and mupdate servers must accept tickets before the first frontend
 * uses them. One host starts its daemons in that order, and several hosts need two rounds. */
#include <string.h>

#include "config_lines.h"
#include "health.h"
#include "http_get.h"
#include "site_roles.h"

#define ROLES_ASK_MS 5000

bool roles_set(struct setup *s, const char *value, struct fault *why)
{
	s->roles = s->old_roles = strcmp(value, "separate") == 0 ? SETUP_ROLES_SEPARATE : SETUP_ROLES_PREPARED;
	return s->roles == SETUP_ROLES_SEPARATE || strcmp(value, "prepared") == 0 ||
	       fault_set(why, FAULT_CLIENT, "write \"roles prepared\" or \"roles separate\"");
}

/* The daemon of C on HOST. The operator may have moved its status port in the host's folder. */
static bool ask_planned_daemon(struct setup *s, const char *host, const struct installed_file *c, const char *flag,
                               bool *accepts_r, struct fault *why)
{
	struct config *config = config_examine(c->path, why);
	const char *own = config != NULL ? setup_status_address(s, config) : NULL, *address;
	json_t *status;
	bool ok;

	config_free(&config);
	if (own == NULL || strchr(own, ':') == NULL)
		return fault_set(why, FAULT_OPERATOR, "%s needs admin_listen, so that its daemon can be asked",
		                 c->path);
	address = arena_printf(&s->arena, "%s%s", setup_bracketed(s, host), strrchr(own, ':'));
	if ((status = http_get_status_page(address, ROLES_ASK_MS)) == NULL)
		return fault_set(why, FAULT_OPERATOR, "%s does not answer at %s; all daemons must run",
		                 setup_unit_of(s, c), address);
	*accepts_r = json_get_flag(status, flag);
	ok = json_object_get(status, flag) != NULL;
	json_decref(status);
	return ok || fault_set(why, FAULT_OPERATOR, "%s on %s runs an earlier release; upgrade all hosts first",
	                       setup_unit_of(s, c), host);
}

bool roles_ask_host(struct setup *s, const char *host, const char *flag, bool counts_frontend, bool *is_prepared,
                    struct fault *why)
{
	const char *folder = arena_printf(&s->arena, "%s/hosts/%s", s->dir, host);
	struct installed_file *c;

	if (!installed_list(&s->arena, folder, &c, why))
		return false;
	if (c == NULL)
		return fault_set(why, FAULT_CLIENT, "%s is missing; run `roost setup` first", folder);
	for (; c != NULL; c = c->next) {
		bool accepts = false;

		if (strcmp(c->role, "admin") == 0 || strcmp(c->role, "login") == 0)
			continue;
		if (!ask_planned_daemon(s, host, c, flag, &accepts, why))
			return false;
		*is_prepared &= accepts || (!counts_frontend && strcmp(c->role, "frontend") == 0);
	}
	return true;
}

bool roles_check_name_is_free(struct setup *s, const char *name, const char *programs, struct fault *why)
{
	const char *admin = arena_printf(&s->arena, "%s/admin.conf", installed_dir());

	return setup_run(s, SETUP_ARGS("roost", "user", "show", name, "-C", admin), NULL, NULL) == NULL ||
	       fault_set(why, FAULT_CLIENT, "the %s will log in as %s; rename the user of that name first", programs,
	                 name);
}

bool roles_advance(struct setup *s, struct fault *why)
{
	if (s->roles == SETUP_ROLES_SEPARATE)
		return true;
	for (size_t i = 0; i < s->hosts.count; i++) {
		bool is_prepared = s->roles == SETUP_ROLES_PREPARED;

		if (!roles_ask_host(s, s->hosts.at[i], "accepts_tickets", false, &is_prepared, why))
			return false;
		if (!is_prepared && s->hosts.count > 1)
			s->unprepared.at[s->unprepared.count++] = s->hosts.at[i];
	}
	s->roles = s->unprepared.count > 0 ? SETUP_ROLES_PREPARED : SETUP_ROLES_SEPARATE;
	return s->old_roles != SETUP_ROLES_SHARED ||
	       roles_check_name_is_free(s, ROLES_FRONTEND_LOGIN, "frontends", why);
}
