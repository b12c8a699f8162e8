/* roles_files.c - which account reads which file. The package's units name the account roost, and a drop-in gives a
 * unit its own. So a host changes only when its folder has the drop-ins. */
#include <grp.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>

#include "config_keys.h"
#include "setup_backends.h"
#include "site_programs.h"
#include "site_roles.h"
#include "site_setup.h"

static const struct role_drop_in {
	const char *name, *path;
	const char *template, *config;
} role_drop_ins[] = {
	{ "frontend.unit", INSTALLED_DROP_IN("frontend"), "frontend.unit", "frontend.conf" },
	{ "queue.unit", INSTALLED_DROP_IN("queue"), "queue.unit", "frontend.conf" },
	{ "mupdate.unit", INSTALLED_DROP_IN("mupdate"), "mupdate.unit", "mupdate.conf" },
	{ "etcd.unit", INSTALLED_DROP_IN("etcd"), "mupdate.unit", "mupdate.conf" },
	{ 0 },
};

/* The other files are for the backends. roost.sysusers has the members of the groups. */
static const struct role_readers {
	const char *group, *names;
} role_readers[] = {
	{ "roost-frontend", "frontend.conf " ROLES_FRONTEND_KEY },
	{ "roost-login", "login.conf users" },
	{ "roost-mupdate", "mupdate.conf" },
	{ 0 },
};

bool roles_add_drop_ins(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	for (const struct role_drop_in *d = role_drop_ins; s->roles == SETUP_ROLES_SEPARATE && d->name != NULL; d++) {
		const char *text = setup_template(s, d->template, host, why);

		if (text == NULL ||
		    (setup_folder_find(f, d->config) != NULL && !setup_folder_add(f, d->name, bytes_of(text), why)))
			return false;
	}
	return true;
}

bool roles_load_drop_ins(struct setup *s, struct setup_folder *f, const char *from, struct fault *why)
{
	for (const struct role_drop_in *d = role_drop_ins; d->name != NULL; d++) {
		const char *path = arena_printf(&s->arena, "%s/%s", from, d->name);

		if (setup_exists(path) && !setup_folder_copy(s, f, d->name, path, why))
			return false;
	}
	return true;
}

/* The daemons of a folder that $ROOST_CONFIG_DIR names have no units. */
static bool uses_role_accounts(const struct setup_folder *f)
{
	return strcmp(f->path, INSTALLED_DIR) == 0 &&
	       (setup_folder_find(f, "frontend.unit") != NULL || setup_folder_find(f, "mupdate.unit") != NULL);
}

/* The group that reads key.pem and `daemons`, or NULL for the folder's. Restricted backends have their own. */
static const char *group_of_cluster_files(const struct setup_folder *f)
{
	if (strcmp(f->path, INSTALLED_DIR) == 0 && setup_folder_find(f, BACKENDS_KEY) != NULL)
		return "roost-mupdate";
	return uses_role_accounts(f) ? "roost-cluster" : NULL;
}

void roles_place_files(struct setup_folder *f)
{
	for (struct setup_file *file = f->files; file < f->files + f->count; file++) {
		if (bytes_has_word(BYTES_LIT("key.pem daemons"), bytes_of(file->name)))
			file->group = group_of_cluster_files(f);
	}
	for (struct setup_file *file = f->files; uses_role_accounts(f) && file < f->files + f->count; file++) {
		for (const struct role_drop_in *d = role_drop_ins; d->name != NULL; d++) {
			if (strcmp(file->name, d->name) == 0)
				file->path = d->path;
		}
		for (const struct role_readers *r = role_readers; r->group != NULL; r++) {
			if (bytes_has_word(bytes_of(r->names), bytes_of(file->name)))
				file->group = r->group;
		}
	}
}

static struct setup_file *changeable_file(struct setup_folder *f, const char *name)
{
	const struct setup_file *file = setup_folder_find(f, name);

	return file != NULL ? &f->files[file - f->files] : NULL;
}

static bool is_for_login_only(struct bytes key)
{
	return config_key_has(config_key_of(key), KEY_LOGIN_ONLY | KEY_MOVED_TO_LOGIN);
}

/* Setup's own version of frontend.conf has no such lines, so only a merged one can. login.conf is written first, and
 * has them already after an interrupted run. */
static void move_login_secrets(struct setup *s, struct setup_file *frontend, struct setup_file *login,
                               struct bytes login_text)
{
	struct buffer kept = { 0 };

	for (struct bytes rest = frontend->merged; rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n');
		const bool is_secret = is_for_login_only(bytes_trim(bytes_sub(line, 0, bytes_find(line, ':'))));

		if (is_secret && login->action == SETUP_NEW)
			login->merged = bytes_of(arena_printf(&s->arena, "%.*s%.*s\n",
			                                      BYTES_FMT(setup_file_next(login)), BYTES_FMT(line)));
		else if (!is_secret || bytes_search(login_text, line) == login_text.n)
			buffer_addf(&kept, "%.*s\n", BYTES_FMT(line));
	}
	frontend->merged = arena_adopt(&s->arena, &kept);
}

static bool can_account_write(struct setup *s, const char *account, const char *path)
{
	return setup_run(s,
	                 SETUP_ARGS("setpriv", "--reuid", account, "--regid", account, "--init-groups", "test", "-w",
	                            path),
	                 NULL, NULL) != NULL;
}

static bool check_frontend_settings(struct setup *s, const struct config *c, struct fault *why)
{
	if (!config_is_set(c, "login_socket"))
		return config_fault(c, "login_socket", why,
		                    "is missing from your version; undo the change that conflicts, or use --replace");
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		if (!config_is_set(c, k->name))
			continue;
		if (is_for_login_only(bytes_of(k->name)))
			return config_fault(c, k->name, why,
			                    "belongs in login.conf; if that does not exist yet, put the line into "
			                    "frontend.conf itself, and setup moves it");
		if (bytes_has_word(BYTES_LIT("lmtpsocket socketmap_socket dovecot_auth_socket"), bytes_of(k->name)) &&
		    !can_account_write(s, "roost-frontend",
		                       dirname(arena_str(&s->arena, bytes_of(config_string(c, k->name))))))
			return config_fault(c, k->name, why, "let the account roost-frontend write to its directory");
	}
	return strcmp(config_string(c, "sasl_pwcheck_method"), "saslauthd") != 0 ||
	       can_account_write(s, "roost-login", config_string(c, "sasl_saslauthd_path")) ||
	       config_fault(c, "sasl_pwcheck_method", why, "start saslauthd, and run `adduser roost-login sasl`");
}

/* The drop-in gives away all of this directory. Another one might have other daemons' files. */
static bool check_state_place(struct setup *s, const struct config *c, const char *role, struct fault *why)
{
	const char *usual = arena_printf(&s->arena, ROLES_STATE_DIR "/%s", role);
	struct stat st;

	return (bytes_equal_str(bytes_of(config_string(c, "configdirectory")), usual) &&
	        (lstat(usual, &st) != 0 || S_ISDIR(st.st_mode))) ||
	       config_fault(c, "configdirectory", why, "must be %s, and no link; you can mount another disk there",
	                    usual);
}

static bool check_backup_place(struct setup *s, const struct config *c, const char *role, struct fault *why)
{
	const char *url = config_string(c, "backup_url");
	struct stat st;

	return url == NULL || stat(url, &st) != 0 ||
	       ((st.st_mode & S_ISGID) != 0 && can_account_write(s, arena_printf(&s->arena, "roost-%s", role), url)) ||
	       config_fault(
		       c, "backup_url", why,
		       "several accounts write there; run `chgrp -R roost-backup`, `chmod -R g+rwX` and `chmod g+s` on it");
}

static bool examine_role(struct setup *s, struct setup_folder *f, const char *role, struct fault *why)
{
	const struct setup_file *file = setup_folder_find(f, arena_printf(&s->arena, "%s.conf", role));
	struct setup_file *backup_key = changeable_file(f, SITE_KEY_FILE);
	const struct config *c;

	if (file == NULL || (file->action == SETUP_BOTH_CHANGED && s->conflict == SETUP_REFUSE))
		return true; /* a dry run reports the conflict */
	if ((c = setup_file_config(s, f, file, why)) == NULL)
		return false;
	if (backup_key != NULL && config_is_set(c, "archive_key_file"))
		backup_key->group = "roost-backup";
	return (strcmp(role, "login") == 0 || check_state_place(s, c, role, why)) &&
	       (strcmp(role, "frontend") == 0 ? check_frontend_settings(s, c, why)
	                                      : check_backup_place(s, c, role, why));
}

/* Clients that trust the operator's certificate would refuse setup's. */
static bool check_own_certificate(const struct setup_folder *f, const char *key, const char *cert, struct fault *why)
{
	const struct setup_file *next = setup_folder_find(f, cert);

	return next == NULL || next->action != SETUP_NEW || setup_folder_find(f, "key.pem")->action != SETUP_EDITED ||
	       fault_set(why, FAULT_CLIENT, "%s/key.pem is your own; provide %s and %s too, and add --keep", f->path,
	                 key, cert);
}

bool roles_examine(struct setup *s, struct setup_folder *f, struct fault *why)
{
	struct setup_file *frontend = changeable_file(f, "frontend.conf"), *login = changeable_file(f, "login.conf");
	struct bytes login_text;

	if (frontend != NULL && login != NULL && setup_file_outcome(s, f, login, &login_text, NULL))
		move_login_secrets(s, frontend, login, login_text);
	if (!check_own_certificate(f, BACKENDS_KEY, BACKENDS_CERT, why))
		return false;
	if (!uses_role_accounts(f))
		return true;
	if (getgrnam("roost-cluster") == NULL || !setup_exists("/run/roost-login"))
		return fault_set(
			why, FAULT_OPERATOR,
			"this host lacks the roles' accounts; run `systemd-sysusers` and `systemd-tmpfiles --create`");
	return check_own_certificate(f, ROLES_FRONTEND_KEY, ROLES_FRONTEND_CERT, why) &&
	       examine_role(s, f, "frontend", why) && examine_role(s, f, "login", why) &&
	       examine_role(s, f, "mupdate", why);
}

bool roles_install(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	if (!uses_role_accounts(f))
		return true;
	if (setup_exists(SETUP_PUBLIC_DIR) &&
	    setup_run(s, SETUP_ARGS("chown", "-hR", "--from=:roost", ":roost-frontend", SETUP_PUBLIC_DIR), NULL, why) ==
	            NULL)
		return false;
	return setup_run(s, SETUP_ARGS("chmod", "o+x", ROLES_STATE_DIR), NULL, why) != NULL &&
	       (!setup_exists("/run/systemd/system") ||
	        setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL);
}
