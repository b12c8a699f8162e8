/* cmd_user_import_logins.c - `roost user import-logins [FILE]`: copies users_file, or a passwd-file of Dovecot, into
 * the cluster. Until a user is switched, their password follows the passwd-file, unless it was set in Roost, and so
 * does a lock (login_locks.h). */
#include <stdio.h>

#include "account_login.h"
#include "added_domain.h"
#include "cmd_user.h"
#include "command.h"
#include "confirmation.h"
#include "daemon_features.h"
#include "domain.h"
#include "import_record.h"
#include "login_leavers.h"
#include "login_locks.h"
#include "password_hash.h"
#include "registry_remote.h"
#include "registry_secrets.h"
#include "scram_warning.h"
#include "source_account.h"
#include "strict_accounts.h"
#include "user_domain.h"
#include "user_logins.h"
#include "user_name.h"

/* A has a password, and L is from a passwd-file. An equal hash can only have come from the same source, even if
 * another command or an earlier release has stored it. */
static enum file_login_outcome follow_passwd_file(const struct file_login *l, struct registry_txn *t,
                                                  const struct account *a)
{
	const struct bytes stored = bytes_of(registry_plain(t, account_login_hash(t, a)));
	const bool is_switched = import_record_is_switched(t, a->id);

	if (!is_switched && bytes_equal(stored, l->hash) && !account_login_follows_source(t, a))
		account_set_source_login(t, a, l->hash);
	if (login_file_has_password(l, stored))
		return LOGIN_KEPT;
	if (is_switched)
		return LOGIN_SWITCHED;
	if (!account_login_follows_source(t, a))
		return LOGIN_SET_IN_ROOST;
	account_set_source_login(t, a, l->hash);
	return LOGIN_UPDATED;
}

/* KEY is NULL for a line of a passwd-file. */
static enum file_login_outcome import_password(const struct file_login *l, struct registry_txn *t,
                                               const struct account *a, const struct users_key *key)
{
	const bool has_password = account_login_hash(t, a)[0] != '\0';

	if (!has_password && source_account_is_bound(a))
		return LOGIN_EXTERNAL;
	if (l->hash.n == 0)
		return LOGIN_LOCKED;
	if (has_password)
		return key != NULL ? LOGIN_KEPT : follow_passwd_file(l, t, a);
	(key != NULL ? account_adopt_login : account_set_source_login)(t, a, l->hash);
	return LOGIN_IMPORTED;
}

/* A is the account of L's name, or NULL. */
static bool skip_other_person(struct file_login *l, struct registry_txn *t, const struct account *a)
{
	const enum file_login_outcome outcome = login_leavers_judge(l, t, a);

	if (outcome == LOGIN_PENDING)
		return false;
	l->outcome = outcome;
	if (outcome == LOGIN_RETURNED)
		import_record_set_line(t, a, true, true);
	return true;
}

static void record_passwd_line(struct file_login *l, struct registry_txn *t, const struct account *a)
{
	login_locks_follow(l, t, a);
	import_record_set_line(t, a, false, l->outcome == LOGIN_SET_IN_ROOST);
	if (l->leaver.deletion == 0)
		return;
	/* A line that an earlier release has given to the account proves nothing. */
	if (l->is_accepted || (l->former_file == 0 && !l->leaver.is_holder_renamed))
		import_record_set_accepted_deletion(t, a, l->leaver.deletion);
}

static bool import_login(void *arg, struct registry_txn *t, struct fault *why)
{
	struct file_login *l = arg;
	const struct config *config = l->file->config;
	struct users_key key = { 0 };
	const struct bytes stored_key = bytes_make(key.stored, sizeof(key.stored));
	const bool has_key = l->is_of_users_file && password_hash_scram_key(l->hash, &key);
	const struct bytes domain = bytes_from(user_name_domain(config, l->name), 1);
	const bool had_domain = domain.n == 0 || domain_exists(t, domain);
	struct account a;
	struct fault problem;
	bool exists;

	l->outcome = LOGIN_KEPT;
	l->access = ACCESS_UNCHANGED;
	l->added_domain = false;
	l->account_id[0] = '\0';
	l->former_file = 0;
	/* Its account may have been renamed or deleted since, and the name may be somebody else's. */
	if (has_key && account_is_imported(t, config, l->name, stored_key))
		return true;
	exists = login_account_find(t, config, l->name, &a);
	if (skip_other_person(l, t, exists ? &a : NULL))
		return true;
	if (l->needs_account && !exists) {
		login_file_fail(l, "the login is locked and has no hash, like that of a system account");
		return true;
	}
	if ((!exists && !strict_check_name(t, config, l->name, &problem)) ||
	    !login_account_make(t, config, l->name, &a, &problem)) {
		login_file_fail(l, problem.what);
		return true;
	}
	l->added_domain = !had_domain && domain_exists(t, domain);
	(void)snprintf(l->account_id, sizeof(l->account_id), "%s", a.id);
	l->outcome = import_password(l, t, &a, has_key ? &key : NULL);
	if (l->outcome == LOGIN_EXTERNAL)
		return true;
	if (has_key)
		account_note_imported(t, config, l->name, stored_key);
	else
		record_passwd_line(l, t, &a);
	return true;
}

static bool import_all(struct login_file *f, struct registry_remote *r, struct fault *why)
{
	for (size_t next = 0; next < f->count;) {
		const unsigned first_line = f->logins[next]->line;
		void *batch[REGISTRY_REMOTE_MAX_UPDATES];
		size_t size = 0;

		for (; size < REGISTRY_REMOTE_MAX_UPDATES && next < f->count; next++) {
			if (f->logins[next]->outcome == LOGIN_PENDING)
				batch[size++] = f->logins[next];
		}
		if (size > 0 && !registry_remote_run_all(r, import_login, batch, size, why))
			return fault_context(why, "the import stopped at line %u, and can be repeated", first_line);
	}
	return true;
}

/* All hashes of the new schemes get the same answer, so the directory is asked once. */
static void refuse_unknown_hashes(struct login_file *f)
{
	bool has_asked = false, are_known = false;
	struct fault why;

	for (size_t i = 0; i < f->count && !are_known; i++) {
		struct file_login *l = f->logins[i];

		if (l->outcome != LOGIN_PENDING || !password_hash_needs_upgrade(l->hash))
			continue;
		are_known = !has_asked && daemon_features_check_hash(f->config, l->hash, &why);
		has_asked = true;
		if (!are_known && l->lock != NULL)
			l->hash = l->password = BYTES_NONE;
		else if (!are_known)
			login_file_fail(l, why.what);
	}
}

static void report_problems(const struct login_file *f, struct printer *out)
{
	static const struct table_column columns[] = { { .key = "line" }, { .key = "why" }, { 0 } };

	printer_list(out, "problems", columns);
	for (size_t i = 0; i < f->count; i++) {
		const struct file_login *l = f->logins[i];

		if (l->outcome == LOGIN_EXTERNAL)
			printer_text(out, "%s:%u: skipped, because the user's password is kept in LDAP or SQL\n",
			             f->path, l->line);
		if (l->added_domain)
			user_report_new_domain(f->config, l->name);
		if (l->outcome != LOGIN_FAILED)
			continue;
		PRINTER_ROW(out, cell_number(l->line), cell_str(l->problem));
		printer_text(out, "%s:%u: %s\n", f->path, l->line, l->problem);
	}
}

static void report_access(const struct login_file *f, const struct file_login *l, struct printer *out)
{
	static const struct {
		const char *result, *text;
	} notes[ACCESS_RESULTS] = {
		[ACCESS_DISABLED] = { "disabled", "is disabled, because " },
		[ACCESS_ENABLED] = { "enabled", "is enabled again, because the file no longer locks them" },
		[ACCESS_STAYS_ENABLED] = { "stays_enabled", "is switched, and so stays enabled although " },
		[ACCESS_STAYS_DISABLED] = { "stays_disabled",
		                            "is switched, and so stays disabled until `roost user enable`" },
	};

	if (l->access == ACCESS_UNCHANGED)
		return;
	PRINTER_ROW(out, cell_number(l->line), cell_text(l->name), cell_str(notes[l->access].result));
	printer_text(out, "%s:%u: %.*s %s%s\n", f->path, l->line, BYTES_FMT(l->name), notes[l->access].text,
	             l->lock != NULL ? l->lock : "");
}

static void advise_on_skipped_line(const struct file_login *l, struct printer *out)
{
	if (l->outcome == LOGIN_DELETED)
		printer_text(out, "  Remove the line. To bring the user back, add `--accept-user %.*s`.\n",
		             BYTES_FMT(l->name));
	if (l->outcome == LOGIN_SUCCEEDED)
		printer_text(out, "  Remove the line. If it belongs to the present user, add `--accept-user %.*s`.\n",
		             BYTES_FMT(l->name));
	if (l->outcome == LOGIN_RETURNED)
		printer_text(
			out,
			"  If it is the same person, enable them with this password: add `--accept-user %.*s`.\n"
			"  If it is another person, first run `roost user delete %.*s`, or they would get the old mail.\n",
			BYTES_FMT(l->name), BYTES_FMT(l->name));
}

/* These names are those of accounts, so they are no passwords. */
static void report_notes(const struct login_file *f, struct printer *out)
{
	static const struct table_column columns[] = {
		{ .key = "line" }, { .key = "user" }, { .key = "result" }, { 0 }
	};
	static const struct {
		const char *result, *text;
	} notes[LOGIN_OUTCOMES] = {
		[LOGIN_UPDATED] = { "updated", "has a new password from this file" },
		[LOGIN_SET_IN_ROOST] = { "set_in_roost",
		                         "has another hash in Roost, which is kept because it was set there" },
		[LOGIN_SWITCHED] = { "switched",
		                     "has another hash in Roost, which is kept because the user is switched" },
		[LOGIN_DELETED] = { "deleted", "is skipped, because the user was deleted in Roost" },
		[LOGIN_SUCCEEDED] = { "other_account",
		                      "is skipped, because the imported user was deleted in Roost, and another account has the name" },
		[LOGIN_RETURNED] = { "returned",
		                     "is skipped, because the line was removed, and is back with another password" },
		[LOGIN_PRIVILEGED] = { "privileged", "is skipped, because the name is privileged in Roost" },
	};

	printer_list(out, "notes", columns);
	for (size_t i = 0; i < f->count; i++) {
		const struct file_login *l = f->logins[i];

		report_access(f, l, out);
		if (l->outcome == LOGIN_IMPORTED && l->leaver.verdict == LEAVER_FRESH_START) {
			PRINTER_ROW(out, cell_number(l->line), cell_text(l->name), cell_str("imported_again"));
			printer_text(out,
			             "%s:%u: %.*s was deleted in Roost before their switch, and has a new account\n",
			             f->path, l->line, BYTES_FMT(l->name));
		}
		if (notes[l->outcome].result == NULL)
			continue;
		PRINTER_ROW(out, cell_number(l->line), cell_text(l->name), cell_str(notes[l->outcome].result));
		printer_text(out, "%s:%u: %.*s %s\n", f->path, l->line, BYTES_FMT(l->name), notes[l->outcome].text);
		advise_on_skipped_line(l, out);
		if (l->outcome == LOGIN_PRIVILEGED && !l->is_of_users_file)
			printer_text(
				out,
				"  If it has a mailbox, give it another name: add `--rename %.*s=NEW` here, and the line "
				"`%.*s NEW` to the file of `roost import --users`.\n",
				BYTES_FMT(l->name), BYTES_FMT(l->name));
	}
}

static size_t count_hashes_without_scram(const struct login_file *f)
{
	struct users_key key;
	size_t count = 0;

	for (size_t i = 0; i < f->count; i++) {
		const struct file_login *l = f->logins[i];

		count += (l->outcome == LOGIN_IMPORTED || l->outcome == LOGIN_UPDATED || l->outcome == LOGIN_KEPT) &&
		         !password_hash_scram_key(l->hash, &key);
	}
	return count;
}

static size_t count_disabled(const struct login_file *f, const struct missing_logins *missing)
{
	size_t count = missing->disabled;

	for (size_t i = 0; i < f->count; i++)
		count += f->logins[i]->access == ACCESS_DISABLED;
	return count;
}

static int report(const struct login_file *f, const struct missing_logins *missing, struct printer *out)
{
	const size_t disabled = count_disabled(f, missing);
	size_t counts[LOGIN_OUTCOMES] = { 0 }, kept, held;

	for (size_t i = 0; i < f->count; i++)
		counts[f->logins[i]->outcome]++;
	kept = counts[LOGIN_KEPT] + counts[LOGIN_SET_IN_ROOST] + counts[LOGIN_SWITCHED];
	held = counts[LOGIN_DELETED] + counts[LOGIN_SUCCEEDED] + counts[LOGIN_RETURNED];
	report_problems(f, out);
	report_notes(f, out);
	login_locks_report_missing(f, missing, out);
	printer_field(out, "disabled", cell_number(disabled));
	printer_field(out, "imported", cell_number(counts[LOGIN_IMPORTED]));
	printer_field(out, "updated", cell_number(counts[LOGIN_UPDATED]));
	printer_field(out, "kept", cell_number(kept));
	printer_field(out, "privileged", cell_number(counts[LOGIN_PRIVILEGED]));
	printer_field(out, "external", cell_number(counts[LOGIN_EXTERNAL]));
	printer_field(out, "failed", cell_number(counts[LOGIN_FAILED]));
	printer_text(out, "%zu imported, ", counts[LOGIN_IMPORTED]);
	if (counts[LOGIN_UPDATED] > 0)
		printer_text(out, "%zu updated, ", counts[LOGIN_UPDATED]);
	if (disabled > 0)
		printer_text(out, "%zu disabled, ", disabled);
	if (counts[LOGIN_LOCKED] > 0)
		printer_text(out, "%zu locked without a hash, ", counts[LOGIN_LOCKED]);
	printer_text(out, "%zu already in the cluster, %zu privileged and skipped, ", kept, counts[LOGIN_PRIVILEGED]);
	if (counts[LOGIN_EXTERNAL] > 0)
		printer_text(out, "%zu in LDAP or SQL and skipped, ", counts[LOGIN_EXTERNAL]);
	if (held > 0)
		printer_text(out, "%zu held back, ", held);
	printer_text(out, "%zu failed\n", counts[LOGIN_FAILED]);
	scram_warning_print(f->cluster, count_hashes_without_scram(f));
	return counts[LOGIN_FAILED] > 0;
}

static bool read_and_import(const struct args *a, struct login_file *f, struct missing_logins *missing,
                            struct fault *why)
{
	struct registry_remote *r;
	size_t position = 0;
	bool ok;

	for (const char *pair; (pair = args_next(a, "--rename", &position)) != NULL;) {
		if (!login_file_rename(f, pair, why))
			return false;
	}
	position = 0;
	for (const char *name; (name = args_next(a, "--accept-user", &position)) != NULL;)
		login_file_accept(f, name);
	if (args_has(a, "--deny") && !login_file_deny(f, args_text(a, "--deny"), why))
		return false;
	if (!login_file_read(f, why) || (r = registry_remote_open(a->config, NULL, why)) == NULL)
		return false;
	refuse_unknown_hashes(f);
	ok = login_leavers_find(f, r, why) && import_all(f, r, why) && login_locks_find_missing(f, r, missing, why);
	if (count_disabled(f, missing) > 0)
		confirmation_begin(CONFIRM_REVOCATION);
	registry_remote_close(&r);
	return ok;
}

static int run_user_import_logins(const struct args *a)
{
	struct cluster cluster;
	struct login_file f = { .config = a->config,
		                .cluster = &cluster,
		                .path = a->count > 0 ? a->operands[0] : config_string(a->config, "users_file"),
		                .default_scheme = args_has(a, "--scheme") ? args_text(a, "--scheme") : "CRYPT",
		                .only_user = args_text(a, "--user"),
		                .allows_removals = args_has(a, "--allow-removals"),
		                .arena.is_secret = true };
	struct missing_logins missing = { 0 };
	struct fault why;
	int status;

	if (f.path == NULL) {
		(void)config_fault(a->config, "users_file", &why, "is missing; name the file to import");
		return command_failed(&why);
	}
	if (!cluster_read(a->config, &cluster, &why))
		return command_failed(&why);
	status = read_and_import(a, &f, &missing, &why) ? report(&f, &missing, a->out) : command_failed(&why);
	cluster_fini(&cluster);
	login_file_fini(&f);
	return status;
}

/* clang-format off */
const struct cli_command roost_user_import_logins = {
	.name = "user import-logins",
	.summary = "Copy the logins of users_file, or of Dovecot, into the cluster",
	.operands = "[FILE]",
	.description = "FILE is in the format of `users_file`, which is the default, or is a passwd-file of Dovecot. "
	               "It is not changed. Privileged accounts and those that are bound to LDAP or SQL are skipped. "
	               "No mailbox is created.\n"
	               "\n"
	               "The command can be repeated. Until a user is switched, a changed hash in a passwd-file replaces "
	               "the imported one, and ends the user's sessions. Any other login that the cluster has is kept, and "
	               "is named if the passwd-file differs.\n"
	               "\n"
	               "An unswitched user is disabled while the passwd-file locks them, or after their line is removed. "
	               "They still receive mail. The command never enables a user whom an administrator has disabled.\n"
	               "\n"
	               "If some lines cannot be imported, the others still are, and the exit status is 1.",
	.example = "roost user import-logins\n"
	           "roost user import-logins /etc/dovecot/users",
	.options = OPTIONS(
		{ .name = "--scheme", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Assume this scheme for passwords that name none. The default is `CRYPT`." },
		{ .name = "--rename", .value = "OLD=NEW", .flags = OPTION_REPEATS,
		  .help = "Import the login OLD under the name NEW." },
		{ .name = "--deny", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Also lock the users in FILE, which is that of a `passdb` with `deny = yes`." },
		{ .name = "--allow-removals", .excludes = "--user",
		  .help = "Disable the users whose lines are missing, even if the file seems incomplete." },
		{ .name = "--accept-user", .value = "NAME", .flags = OPTION_REPEATS,
		  .help = "Import this line although the user was deleted in Roost, or it has returned with another password." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Import only the login of this user." },
		OPTION_JSON, OPTION_CLUSTER),
	.choose_config = account_choose_config,
	.effect = COMMAND_CHANGES,
	.run_with_status = run_user_import_logins,
};
/* clang-format on */
