/* host_edits.c - what adding, replacing and removing a host change in the plan. Nothing here asks the cluster. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "murder_private.h"
#include "partition_files.h"
#include "setup_backends.h"
#include "site_hosts.h"
#include "site_roles.h"
#include "site_settings.h"

#define HOST_FOLDER_DEPTH 2

static const char *const host_key_files[] = {
	".key",
	".pem",
	ROLES_FRONTEND_STEM ".key",
	ROLES_FRONTEND_STEM ".pem",
	BACKENDS_STEM ".key",
	BACKENDS_STEM ".pem",
};

/* A NEW of NULL removes OLD. */
static void replace_in_list(struct setup_list *l, const char *old, const char *new)
{
	size_t kept = 0;

	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->at[i], old) != 0)
			l->at[kept++] = l->at[i];
		else if (new != NULL)
			l->at[kept++] = new;
	}
	l->count = kept;
}

static bool delete_host_keys(struct setup *s, const char *host, struct fault *why)
{
	for (size_t i = 0; i < sizeof(host_key_files) / sizeof(host_key_files[0]); i++) {
		if (!file_remove_in(s->dir, arena_printf(&s->arena, "private/%s%s", host, host_key_files[i]), why))
			return false;
	}
	return true;
}

static bool copy_host_keys(struct setup *s, const char *old, const char *new, struct fault *why)
{
	for (size_t i = 0; i < sizeof(host_key_files) / sizeof(host_key_files[0]); i++) {
		struct bytes content;

		if (setup_read(s, arena_printf(&s->arena, "%s/private/%s%s", s->dir, old, host_key_files[i]), &content,
		               NULL) &&
		    !site_copy_put(s, s->dir, arena_printf(&s->arena, "private/%s%s", new, host_key_files[i]), content,
		                   why))
			return false;
	}
	return true;
}

static const char *host_folder_path(struct setup *s, const char *host)
{
	return arena_printf(&s->arena, "%s/hosts/%s", s->dir, host);
}

bool host_delete_departed(struct setup *s, struct fault *why)
{
	for (size_t i = 0; i < s->departed.count; i++) {
		if (!delete_host_keys(s, s->departed.at[i], why) ||
		    !store_remove_tree(host_folder_path(s, s->departed.at[i]), HOST_FOLDER_DEPTH, why))
			return false;
	}
	return true;
}

bool host_edit_add(struct setup *s, const char *name, bool is_arbiter, struct fault *why)
{
	if (!is_arbiter)
		return site_add_host(s, name, why);
	if (setup_list_has(&s->mupdates, name) && s->mupdates.count == SETUP_ETCD_MEMBERS)
		return true;
	if (s->hosts.count != SETUP_ETCD_MEMBERS - 1 || setup_list_has(&s->hosts, name))
		return fault_set(why, FAULT_CLIENT, "an arbiter is the third host of a site that has two");
	for (size_t i = 0; i < SETUP_ETCD_MEMBERS - 1; i++) {
		if (!setup_plan_add(s, "mupdate", s->hosts.at[i], why))
			return false;
	}
	return setup_plan_add(s, "mupdate", name, why);
}

/* The folder moves too, because it has the operator's edits, and the versions from which a host merges its own. */
static bool rename_planned_host(struct setup *s, const char *old, const char *new, struct fault *why)
{
	json_t *moved = json_object_get(s->host_table, "moved");

	(void)json_object_set(json_object_get(s->host_table, "hosts"), new, host_table_row(s, old));
	(void)json_object_del(host_table_row(s, new), HOST_OUTSIDE_NAME);
	if (strcmp(json_get_text(moved, "directory_kept_on"), old) == 0)
		registry_set_text(moved, "directory_kept_on", bytes_of(new));
	s->departed.at[s->departed.count++] = old;
	replace_in_list(&s->hosts, old, new);
	replace_in_list(&s->frontends, old, new);
	replace_in_list(&s->mupdates, old, new);
	for (struct setup_member *m = s->members; m < s->members + s->member_count; m++)
		m->host = strcmp(m->host, old) == 0 ? new : m->host;
	if (!site_settings_move_host(s, old, new, why))
		return false;
	if (!setup_exists(host_folder_path(s, old)))
		return true;
	return store_remove_tree(host_folder_path(s, new), HOST_FOLDER_DEPTH, why) &&
	       (rename(host_folder_path(s, old), host_folder_path(s, new)) == 0 ||
	        fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", host_folder_path(s, old)));
}

bool host_edit_replace(struct setup *s, const char *old, const char *new, bool is_same_machine, struct fault *why)
{
	if (!is_same_machine) {
		host_table_retire(s, old);
		registry_set_flag(host_table_row(s, old), "maintenance", false);
	}
	/* An interrupted run must not leave a new key without the record of the old one. */
	if (strcmp(old, new) == 0)
		return host_table_write(s, why) && delete_host_keys(s, old, why);
	return delete_host_keys(s, new, why) && (!is_same_machine || copy_host_keys(s, old, new, why)) &&
	       rename_planned_host(s, old, new, why);
}

static bool note_removed_daemon(struct setup *s, const char *name, struct fault *why)
{
	return name[0] == '\0' || setup_plan_add(s, "removed", name, why);
}

/* A host without a mupdate server takes the place of the removed one. */
bool host_edit_remove(struct setup *s, const char *host, struct fault *why)
{
	const char *successor = NULL;
	size_t kept = 0;

	if (!note_removed_daemon(s, setup_frontend_name(s, host), why))
		return false;
	for (size_t i = 0; i < s->member_count; i++) {
		if (strcmp(s->members[i].host, host) != 0)
			s->members[kept++] = s->members[i];
		else if (!note_removed_daemon(s, s->members[i].name, why))
			return false;
	}
	s->member_count = kept;
	host_table_retire(s, host);
	replace_in_list(&s->hosts, host, NULL);
	replace_in_list(&s->frontends, host, NULL);
	for (size_t i = s->hosts.count; i-- > 0;) {
		if (!setup_list_has(&s->mupdates, s->hosts.at[i]) && !host_is_in_maintenance(s, s->hosts.at[i]))
			successor = s->hosts.at[i];
	}
	replace_in_list(&s->mupdates, host, successor);
	s->departed.at[s->departed.count++] = host;
	return site_settings_move_host(s, host, NULL, why);
}

bool host_has_mail_role(const struct setup *s, const char *host)
{
	return setup_list_has(&s->frontends, host) || setup_has_member(s, host);
}

static bool remove_hosts_without_role(struct setup *s, struct fault *why)
{
	for (size_t i = s->hosts.count; i-- > 0;) {
		const char *host = s->hosts.at[i];

		if (setup_list_has(&s->mupdates, host) || host_has_mail_role(s, host))
			continue;
		if (!host_edit_remove(s, host, why))
			return false;
		(void)printf("%s has no role without its mupdate server, and leaves the site. Erase its disk.\n", host);
	}
	return true;
}

bool host_edit_move_directory(struct setup *s, const char *host, enum directory_move move, struct fault *why)
{
	char generation[PASSWORD_SIZE + 1];
	json_t *moved;

	if (!murder_make_password(generation, why))
		return false;
	moved = json_pack("{s:s}", "directory", generation);
	(void)json_object_set_new(s->host_table, "moved", moved);
	if (move == DIRECTORY_KEEPS_DATA)
		registry_set_text(moved, "directory_kept_on", bytes_of(host));
	if (move == DIRECTORY_IS_TAKEN) {
		registry_set_text(moved, "directory_taken_from", bytes_of(s->mupdates.at[0]));
		registry_set_number(moved, "directory_taken_at", (uint64_t)clock_wall_s());
		registry_set_number(moved, "directory_taken_in", plan_serial(s) + SERIALS_OF_MOVED_DIRECTORY);
	}
	s->mupdates = (struct setup_list){ .at = { host }, .count = 1 };
	return remove_hosts_without_role(s, why) && file_remove_in(s->dir, "private/converted", why);
}
