/* cmd_user_import_logins.c - `roost user import-logins [FILE]`: copies users_file, or a passwd-file of Dovecot, into
 * the cluster. A problem with a line quotes none of it, because any part may be a password. */
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "added_domain.h"
#include "arena_grow.h"
#include "cluster.h"
#include "cmd_user.h"
#include "command.h"
#include "file.h"
#include "password_hash.h"
#include "registry_remote.h"
#include "source_account.h"
#include "strict_accounts.h"
#include "typed_text.h"
#include "user_logins.h"
#include "user_name.h"
#include "domain.h"
#include "user_domain.h"

#define MAX_FILE_SIZE (256u << 20)

enum outcome {
	OUTCOME_PENDING,
	OUTCOME_IMPORTED,
	OUTCOME_KEPT,
	OUTCOME_PRIVILEGED,
	OUTCOME_EXTERNAL,
	OUTCOME_FAILED,
	OUTCOME_COUNT
};

struct file_login {
	struct login_import *job;
	struct bytes name, hash;
	unsigned line;
	bool is_of_users_file, added_domain;
	enum outcome outcome;
	const char *problem; /* with OUTCOME_FAILED */
};

struct login_import {
	const struct config *config;
	const char *only_user; /* NULL: all */
	const char *path, *default_scheme;
	struct cluster cluster;
	struct arena arena;
	struct file_login **logins;
	size_t count, capacity;
	struct map by_user; /* struct file_login, by the short name in lower case */
};

static void fail_login(struct login_import *job, struct file_login *l, const char *problem)
{
	l->outcome = OUTCOME_FAILED;
	l->problem = arena_str(&job->arena, bytes_of(problem));
}

static bool is_privileged(const struct login_import *job, struct bytes name)
{
	return cluster_server(&job->cluster, name) != NULL || login_name_is_special(job->config, name);
}

/* REST follows the password in a passwd-file. Importing such a line would lift its restriction. */
static bool check_unrestricted(struct bytes rest, struct fault *why)
{
	struct bytes word;

	for (size_t i = 0; i < 5; i++) /* uid, gid, gecos, home and shell */
		(void)bytes_cut(&rest, ':');
	while (typed_next_word(&rest, &word)) {
		const struct bytes key = bytes_cut(&word, '=');

		if (bytes_has_word(BYTES_LIT("nologin allow_nets allow_real_nets noauthenticate fail"), key))
			return fault_set(why, FAULT_CLIENT, "the field %.*s is not supported", BYTES_FMT(key));
	}
	return true;
}

/* REST follows the name. */
static bool read_hash(struct login_import *job, struct file_login *l, struct bytes rest, struct fault *why)
{
	const struct bytes text = l->is_of_users_file ? typed_before_remark(rest) : bytes_cut(&rest, ':');
	struct buffer given = { 0 }, stored = { 0 };
	bool ok;

	if (!l->is_of_users_file && !bytes_starts(text, BYTES_LIT("{")))
		buffer_addf(&given, "{%s}", job->default_scheme);
	buffer_add(&given, text);
	ok = (text.n > 0 || fault_set(why, FAULT_CLIENT, "the line is not NAME:HASH")) &&
	     (l->is_of_users_file || check_unrestricted(rest, why)) &&
	     password_hash_import(job->config, buffer_bytes(&given), &stored, why);
	l->hash = arena_adopt(&job->arena, &stored);
	buffer_fini(&given);
	return ok;
}

/* Two spellings of a name can be two people, and neither must get the other's account. */
static void check_unique(struct login_import *job, struct file_login *l)
{
	struct buffer key = { 0 };
	struct file_login *other;

	domain_spell_user(job->config, l->name, &key);
	other = map_put(&job->by_user, buffer_bytes(&key), l);
	if (other != NULL) {
		fail_login(job, l, arena_printf(&job->arena, "line %u has the same user", other->line));
		fail_login(job, other, arena_printf(&job->arena, "line %u has the same user", l->line));
	}
	buffer_fini(&key);
}

static bool is_same_login(const struct config *config, struct bytes a, struct bytes b)
{
	struct buffer spelled_a = { 0 }, spelled_b = { 0 };
	bool is_same;

	domain_spell_user(config, a, &spelled_a);
	domain_spell_user(config, b, &spelled_b);
	is_same = bytes_equal(buffer_bytes(&spelled_a), buffer_bytes(&spelled_b));
	buffer_fini(&spelled_a);
	buffer_fini(&spelled_b);
	return is_same;
}

static void add_line(struct login_import *job, struct bytes line, unsigned number)
{
	struct file_login *l = arena_alloc(&job->arena, sizeof(*l));
	struct fault why;

	*l = (struct file_login){ .job = job,
		                  .name = arena_copy(&job->arena, typed_trim(bytes_cut(&line, ':'))),
		                  .line = number };
	if (job->only_user != NULL && !is_same_login(job->config, l->name, bytes_of(job->only_user)))
		return;
	l->is_of_users_file = bytes_starts(typed_trim(line), BYTES_LIT("SCRAM-SHA-256$"));
	job->logins = arena_grow(&job->arena, job->logins, job->count, &job->capacity, sizeof(l));
	job->logins[job->count++] = l;
	if (is_privileged(job, l->name)) {
		l->outcome = OUTCOME_PRIVILEGED;
		return;
	}
	if (l->name.n == 0 || l->name.n > USERS_NAME_MAX)
		fail_login(job, l, "the name is empty or too long");
	else if (!read_hash(job, l, line, &why))
		fail_login(job, l, why.what);
	check_unique(job, l);
}

static bool read_logins(struct login_import *job, struct fault *why)
{
	struct buffer content = { 0 };
	struct typed_text text;
	struct bytes line;
	const bool ok = file_read_all(job->path, MAX_FILE_SIZE, &content, NULL, why) &&
	                (typed_text_open(&text, buffer_bytes(&content), job->path, why) ||
	                 typed_text_fault(&text, why));

	while (ok && typed_text_entry(&text, &line))
		add_line(job, line, text.line);
	buffer_fini(&content);
	return ok;
}

static bool import_login(void *arg, struct registry_txn *t, struct fault *why)
{
	struct file_login *l = arg;
	const struct config *config = l->job->config;
	struct users_key key = { 0 };
	const struct bytes stored_key = bytes_make(key.stored, sizeof(key.stored));
	const bool has_key = l->is_of_users_file && password_hash_scram_key(l->hash, &key);
	const struct bytes domain = bytes_from(user_name_domain(config, l->name), 1);
	const bool had_domain = domain.n == 0 || domain_exists(t, domain);
	struct account a;
	struct fault problem;

	l->outcome = OUTCOME_KEPT;
	l->added_domain = false;
	/* Its account may have been renamed or deleted since, and the name may be somebody else's. */
	if (has_key && account_is_imported(t, config, l->name, stored_key))
		return true;
	if ((!login_account_find(t, config, l->name, &a) && !strict_check_name(t, config, l->name, &problem)) ||
	    !login_account_make(t, config, l->name, &a, &problem)) {
		fail_login(l->job, l, problem.what);
		return true;
	}
	l->added_domain = !had_domain && domain_exists(t, domain);
	if (account_login_hash(t, &a)[0] == '\0') {
		if (source_account_is_bound(&a)) {
			l->outcome = OUTCOME_EXTERNAL;
			return true;
		}
		(has_key ? account_adopt_login : account_set_login)(t, &a, l->hash);
		l->outcome = OUTCOME_IMPORTED;
	}
	if (has_key)
		account_note_imported(t, config, l->name, stored_key);
	return true;
}

static bool import_all(struct login_import *job, struct registry_remote *r, struct fault *why)
{
	for (size_t next = 0; next < job->count;) {
		const unsigned first_line = job->logins[next]->line;
		void *batch[REGISTRY_REMOTE_MAX_UPDATES];
		size_t size = 0;

		for (; size < REGISTRY_REMOTE_MAX_UPDATES && next < job->count; next++) {
			if (job->logins[next]->outcome == OUTCOME_PENDING)
				batch[size++] = job->logins[next];
		}
		if (size > 0 && !registry_remote_run_all(r, import_login, batch, size, why))
			return fault_context(why, "the import stopped at line %u, and can be repeated", first_line);
	}
	return true;
}

static int report(const struct login_import *job, struct printer *out)
{
	static const struct table_column columns[] = { { .key = "line" }, { .key = "why" }, { 0 } };
	size_t counts[OUTCOME_COUNT] = { 0 };

	printer_list(out, "problems", columns);
	for (size_t i = 0; i < job->count; i++) {
		const struct file_login *l = job->logins[i];

		counts[l->outcome]++;
		if (l->outcome == OUTCOME_EXTERNAL)
			printer_text(out, "%s:%u: skipped, because the user's password is kept in LDAP or SQL\n",
			             job->path, l->line);
		if (l->added_domain)
			user_report_new_domain(job->config, l->name);
		if (l->outcome != OUTCOME_FAILED)
			continue;
		PRINTER_ROW(out, cell_number(l->line), cell_str(l->problem));
		printer_text(out, "%s:%u: %s\n", job->path, l->line, l->problem);
	}
	printer_field(out, "imported", cell_number(counts[OUTCOME_IMPORTED]));
	printer_field(out, "kept", cell_number(counts[OUTCOME_KEPT]));
	printer_field(out, "privileged", cell_number(counts[OUTCOME_PRIVILEGED]));
	printer_field(out, "external", cell_number(counts[OUTCOME_EXTERNAL]));
	printer_field(out, "failed", cell_number(counts[OUTCOME_FAILED]));
	printer_text(out, "%zu imported, %zu already in the cluster, %zu privileged and skipped, ",
	             counts[OUTCOME_IMPORTED], counts[OUTCOME_KEPT], counts[OUTCOME_PRIVILEGED]);
	if (counts[OUTCOME_EXTERNAL] > 0)
		printer_text(out, "%zu in LDAP or SQL and skipped, ", counts[OUTCOME_EXTERNAL]);
	printer_text(out, "%zu failed\n", counts[OUTCOME_FAILED]);
	return counts[OUTCOME_FAILED] > 0;
}

static int run_user_import_logins(const struct args *a)
{
	struct login_import job = { .config = a->config,
		                    .only_user = args_text(a, "--user"),
		                    .path = a->count > 0 ? a->operands[0] : config_string(a->config, "users_file"),
		                    .default_scheme = args_has(a, "--scheme") ? args_text(a, "--scheme") : "CRYPT" };
	struct registry_remote *r = NULL;
	struct fault why;
	int status;

	if (job.path == NULL) {
		(void)config_fault(a->config, "users_file", &why, "is missing; name the file to import");
		return command_failed(&why);
	}
	if (!cluster_read(a->config, &job.cluster, &why))
		return command_failed(&why);
	if (read_logins(&job, &why))
		r = registry_remote_open(a->config, NULL, &why);
	status = r != NULL && import_all(&job, r, &why) ? report(&job, a->out) : command_failed(&why);
	registry_remote_close(&r);
	cluster_fini(&job.cluster);
	map_fini(&job.by_user);
	arena_fini(&job.arena);
	return status;
}

/* clang-format off */
const struct cli_command roost_user_import_logins = {
	.name = "user import-logins",
	.summary = "Copy the logins of users_file, or of Dovecot, into the cluster",
	.operands = "[FILE]",
	.description = "FILE is in the format of `users_file`, which is the default, or is a passwd-file of Dovecot. "
	               "It is not changed. Privileged accounts and those that are bound to LDAP or SQL are skipped. "
	               "Logins that the cluster already has are kept, so the command can be repeated. No mailbox is created.\n"
	               "\n"
	               "If some lines cannot be imported, the others still are, and the exit status is 1.",
	.example = "roost user import-logins\n"
	           "roost user import-logins /etc/dovecot/users",
	.options = OPTIONS(
		{ .name = "--scheme", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Assume this scheme for passwords that name none. The default is `CRYPT`." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Import only the login of this user." },
		OPTION_JSON, OPTION_CLUSTER),
	.choose_config = account_choose_config,
	.effect = COMMAND_CHANGES,
	.run_with_status = run_user_import_logins,
};
/* clang-format on */
