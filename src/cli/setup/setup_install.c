/* setup_install.c - `roost setup install FOLDER`: the files belong to root, and the daemons read them by their group.
 */
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config_lines.h"
#include "config_proposed.h"
#include "file.h"
#include "installed.h"
#include "setup_backends.h"
#include "site_files.h"
#include "site_hosts.h"
#include "site_merge.h"
#include "site_programs.h"
#include "site_roles.h"
#include "site_setup.h"

/* A folder that $ROOST_CONFIG_DIR names may be for daemons that run as the caller. */
static bool find_daemon_group(struct setup_folder *f, struct fault *why)
{
	const struct passwd *account = getpwnam("roost");

	f->has_group = account != NULL && geteuid() == 0;
	if (f->has_group)
		f->group = account->pw_gid;
	if (f->has_group || strcmp(f->path, INSTALLED_DIR) != 0)
		return true;
	if (account != NULL)
		return fault_set(why, FAULT_CLIENT, "only root can write to %s; run this with sudo", f->path);
	return fault_set(
		why, FAULT_OPERATOR,
		"this host has no user roost; install the package, or run `systemd-sysusers` after `make install`");
}

/* TEXT with DIR in the place of INSTALLED_DIR. */
static struct bytes with_paths_in(struct setup *s, struct bytes text, const char *dir)
{
	const struct bytes usual = BYTES_LIT(": " INSTALLED_DIR "/");
	struct buffer moved = { 0 };

	for (size_t at; (at = bytes_search(text, usual)) < text.n; text = bytes_from(text, at + usual.n))
		buffer_addf(&moved, "%.*s: %s/", BYTES_FMT(bytes_sub(text, 0, at)), dir);
	buffer_add(&moved, text);
	return arena_adopt(&s->arena, &moved);
}

static bool take_host_file(struct setup *s, struct setup_folder *f, const char *from, const char *name,
                           struct fault *why)
{
	return setup_folder_copy(s, f, name, arena_printf(&s->arena, "%s/%s", from, name), why);
}

static bool take_configuration(struct setup *s, struct setup_folder *f, const char *from, const char *name,
                               struct fault *why)
{
	struct setup_file *file = &f->files[f->count];

	if (!take_host_file(s, f, from, name, why))
		return false;
	(void)setup_read(s, arena_printf(&s->arena, "%s/%s" SITE_PREVIOUS_ENDING, from, name), &file->previous, NULL);
	file->content = with_paths_in(s, file->content, f->path);
	file->previous = with_paths_in(s, file->previous, f->path);
	return true;
}

static bool take_optional_file(struct setup *s, struct setup_folder *f, const char *from, const char *name,
                               struct fault *why)
{
	return !setup_exists(arena_printf(&s->arena, "%s/%s", from, name)) || take_host_file(s, f, from, name, why);
}

static bool take_mail_files(struct setup *s, struct setup_folder *f, const char *from, struct fault *why)
{
	return !setup_exists(arena_printf(&s->arena, "%s/" SETUP_POSTFIX_FILE, from)) ||
	       (take_host_file(s, f, from, SETUP_POSTFIX_FILE, why) && programs_load_files(s, f, from, why));
}

/* Add the accounts of the members among CONFS, and their key. */
static bool take_backend_files(struct setup *s, struct setup_folder *f, const char *from,
                               const struct installed_file *confs, struct fault *why)
{
	for (const struct installed_file *c = confs; c != NULL; c = c->next) {
		if (strcmp(c->role, "backend") == 0 &&
		    !take_host_file(s, f, from, arena_printf(&s->arena, "%s" BACKENDS_USERS_ENDING, c->name), why))
			return false;
	}
	return take_host_file(s, f, from, BACKENDS_KEY, why) && take_host_file(s, f, from, BACKENDS_CERT, why);
}

bool setup_folder_load(struct setup *s, const char *from, struct setup_folder *f, struct installed_file **confs_r,
                       struct fault *why)
{
	const bool has_backend_files = setup_exists(arena_printf(&s->arena, "%s/" BACKENDS_KEY, from));
	bool has_users = false, has_daemons = false;

	if (!installed_list(&s->arena, from, confs_r, why))
		return false;
	if (*confs_r == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "%s holds no configuration; name this host's folder, such as roost-setup/hosts/HOST",
		                 from);
	for (const struct installed_file *c = *confs_r; c != NULL; c = c->next) {
		if (!take_configuration(s, f, from, arena_printf(&s->arena, "%s.conf", c->name), why))
			return false;
		has_users |= strcmp(c->role, "frontend") == 0;
		has_daemons |= (strcmp(c->role, "backend") == 0 && !has_backend_files) ||
		               strcmp(c->role, "mupdate") == 0;
	}
	return (!has_users || take_host_file(s, f, from, "users", why)) &&
	       (!has_daemons || take_host_file(s, f, from, "daemons", why)) &&
	       (!has_backend_files || take_backend_files(s, f, from, *confs_r, why)) &&
	       take_host_file(s, f, from, "key.pem", why) && take_host_file(s, f, from, "cert.pem", why) &&
	       take_host_file(s, f, from, "ca.pem", why) && take_optional_file(s, f, from, SITE_KEY_FILE, why) &&
	       take_optional_file(s, f, from, SITE_SMARTHOST_FILE, why) &&
	       take_optional_file(s, f, from, ROLES_FRONTEND_KEY, why) &&
	       take_optional_file(s, f, from, ROLES_FRONTEND_CERT, why) && roles_load_drop_ins(s, f, from, why) &&
	       take_mail_files(s, f, from, why) && site_files_load(s, f, from, why);
}

/* A key that the plan does not list for this machine is the sign of a mix-up. All that is replaced then is saved. */
static bool check_same_host(struct setup *s, struct setup_folder *f, const char *from, struct fault *why)
{
	bool is_another = false;

	for (size_t i = 0; i < f->count; i++)
		is_another |= f->files[i].action == SETUP_UPDATE && strcmp(f->files[i].name, "key.pem") == 0 &&
		              !host_is_own_key(s, f->files[i].content);
	for (size_t i = 0; is_another && i < f->count; i++) {
		if (f->files[i].action == SETUP_UPDATE)
			f->files[i].action = SETUP_BOTH_CHANGED;
	}
	return !is_another || s->conflict == SETUP_REPLACE ||
	       fault_set(why, FAULT_CLIENT,
	                 "%s has another key than this host: it may be for another host or cluster; add --replace "
	                 "to install it anyway",
	                 from);
}

/* A reload cannot widen the sandbox. CHANGED has the names of keys. */
static bool changes_confined_path(const struct config *next, struct bytes changed)
{
	for (const struct config_line *l = config_first_line(next); l != NULL; l = l->next) {
		if (l->verdict == CONFIG_TAKEN && l->value[0] == '/' && bytes_has_word(changed, bytes_of(l->name)))
			return config_switch(next, "sandbox");
	}
	return false;
}

/* Whether a daemon that runs with the file at PATH cannot take FILE by a reload. */
static bool takes_restart(const char *path, const struct setup_file *file)
{
	struct fault why;
	struct config *running = config_read(path, &why),
		      *next = config_read_proposed(setup_file_next(file), path, &why), *merged = NULL;
	struct buffer taken = { 0 }, left = { 0 };
	bool is_needed;

	if (running != NULL && next != NULL)
		merged = config_merged(running, next, "", &taken, &left);
	is_needed = merged == NULL || left.n > 0 || changes_confined_path(next, buffer_bytes(&taken));
	buffer_fini(&taken);
	buffer_fini(&left);
	config_free(&merged);
	config_free(&next);
	config_free(&running);
	return is_needed;
}

bool setup_needs_restart(struct setup *s, const struct setup_folder *f, const struct setup_file *file, const char *role)
{
	const struct setup_file *defaults = strcmp(role, "login") == 0 ? setup_folder_find(f, "frontend.conf") : NULL;

	if (site_files_need_restart(s, f, file))
		return true;
	return (setup_file_changes(s, file) && takes_restart(setup_file_path(s, f, file), file)) ||
	       setup_gets_account(s, f, role) || (defaults != NULL && setup_needs_restart(s, f, defaults, "frontend"));
}

static bool has_etcd_member(struct bytes text)
{
	struct fault why;
	struct config *c = config_parse(text, "mupdate.conf", &why);
	const bool has = c != NULL && config_is_set(c, "etcd_member");

	config_free(&c);
	return has;
}

bool setup_gets_account(struct setup *s, const struct setup_folder *f, const char *name)
{
	const struct setup_file *file = setup_folder_find(f, arena_printf(&s->arena, "%s.unit", name));

	return file != NULL && file->action == SETUP_NEW;
}

bool setup_is_new(const struct setup_folder *f, const char *name)
{
	const struct setup_file *file = setup_folder_find(f, name);

	return file != NULL && file->action == SETUP_NEW;
}

bool setup_is_updated(const struct setup *s, const struct setup_folder *f, const char *name)
{
	const struct setup_file *file = setup_folder_find(f, name);

	return file != NULL && file->action != SETUP_NEW && setup_file_changes(s, file);
}

const char *setup_unit_of(struct setup *s, const struct installed_file *c)
{
	char *name = arena_str(&s->arena, bytes_of(c->name)), *hyphen = strchr(name, '-');

	if (hyphen != NULL)
		*hyphen = '@';
	return arena_printf(&s->arena, "roost-%s", name);
}

/* The command for roost-etcd, or "". FILE is mupdate.conf. etcd reads its certificate for each connection, but its CA
 * only when it starts. */
static const char *etcd_command(struct setup *s, const struct setup_folder *f, const struct setup_file *file)
{
	struct bytes present = BYTES_NONE;

	if (!has_etcd_member(file->content))
		return "";
	(void)setup_read(s, arena_printf(&s->arena, "%s/%s", f->path, file->name), &present, NULL);
	if (!has_etcd_member(present))
		return "    systemctl enable --now roost-etcd\n";
	if (setup_gets_account(s, f, "etcd"))
		return "    systemctl stop roost-mupdate\n    systemctl restart roost-etcd\n";
	return setup_is_updated(s, f, "ca.pem") ? "    systemctl restart roost-etcd\n" : "";
}

/* Before F is written. */
static const char *unit_commands(struct setup *s, const struct setup_folder *f, const struct installed_file *c)
{
	const char *lines = "";

	for (const struct setup_file *file = f->files; c != NULL; c = c->next, file++) {
		const char *action = "reload-or-restart";

		if (strcmp(c->role, "admin") == 0)
			continue;
		if (strcmp(c->role, "mupdate") == 0)
			lines = arena_printf(&s->arena, "%s%s", lines, etcd_command(s, f, file));
		if (file->action == SETUP_NEW)
			action = "enable --now";
		else if (setup_needs_restart(s, f, file, c->role) ||
		         (file->action == SETUP_BOTH_CHANGED && takes_restart(setup_file_path(s, f, file), file)))
			action = "restart";
		lines = arena_printf(&s->arena, "%s    systemctl %s %s\n", lines, action, setup_unit_of(s, c));
	}
	return lines;
}

bool setup_install_prepare(struct setup *s, const char *from, struct setup_folder *f, struct installed_file **confs_r,
                           const char **missing_r, struct fault *why)
{
	f->path = installed_dir();
	if (!find_daemon_group(f, why) || !setup_folder_load(s, from, f, confs_r, why))
		return false;
	if (missing_r != NULL)
		programs_place_files(s, f, missing_r);
	roles_place_files(f);
	site_files_place(s, f, missing_r != NULL);
	return setup_folder_compare(s, f, why) && check_same_host(s, f, from, why) && roles_examine(s, f, why);
}

bool setup_install_write(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	(void)umask(022); /* a stricter one would keep the daemons out of a new folder */
	return file_make_dirs(f->path, 0755, why) && site_files_retire(s, f, why) && setup_folder_write(s, f, why) &&
	       roles_install(s, f, why) && setup_backends_hide_old_files(s, f, why);
}

bool setup_install(struct setup *s, const char *from, struct fault *why)
{
	struct setup_folder f = { 0 };
	struct installed_file *confs;
	const char *commands;

	if (!setup_install_prepare(s, from, &f, &confs, NULL, why))
		return false;
	commands = unit_commands(s, &f, confs);
	if (!setup_install_write(s, &f, why))
		return false;
	(void)printf("\nNext, on this host:\n    roost config check\n%s", commands);
	if (setup_folder_find(&f, SETUP_POSTFIX_FILE) != NULL)
		(void)printf("Postfix was not changed. Its settings are in %s/" SETUP_POSTFIX_FILE ".\n", f.path);
	return true;
}
