/* cmd_sieve_list.c - `roost sieve list` and `roost sieve failing`. They ask by IMAP, so ManageSieve need not be
 * served.
 */
#include <stdio.h>
#include <stdlib.h>

#include "arena_grow.h"
#include "cluster.h"
#include "cmd_sieve.h"
#include "command.h"
#include "imap_admin.h"
#include "names.h"
#include "order.h"

static const struct table_column script_columns[] = {
	{ .heading = "ACTIVE", .width = -6 },
	{ .key = "active" },
	{ .key = "bytes", .heading = "BYTES", .width = 8 },
	{ .key = "name", .heading = "SCRIPT", .has_gap = true },
	{ 0 },
};
static const struct table_column failure_columns[] = {
	{ .key = "user" },
	{ .key = "problem" },
	{ 0 },
};

struct script_listing {
	struct printer *out; /* NULL: nothing is printed */
	const char *only;    /* whose text is printed; NULL: all are listed */
	bool is_review;      /* all are listed, with the text of the active one */
	size_t count;
	bool has_active;
	struct fault failure; /* why the active script cannot run */
};

static void note_script_failure(void *arg, const struct imap_value *word)
{
	struct script_listing *l = arg;

	if (imap_value_is(word, "XCANNOTRUN"))
		(void)fault_set(&l->failure, FAULT_CLIENT, "%.*s", BYTES_FMT(imap_value_text(word->next)));
}

/* No line of the script can pass for one of the command's. */
static void print_indented_script(struct printer *out, struct bytes text)
{
	for (size_t end; text.n > 0; text = bytes_from(text, end + 1)) {
		struct bytes line = bytes_sub(text, 0, end = bytes_find(text, '\n'));

		line.n -= bytes_ends(line, BYTES_LIT("\r"));
		printer_text(out, "    %.*s\n", BYTES_FMT(line));
	}
}

static void print_script(void *arg, const struct imap_value *word)
{
	struct script_listing *l = arg;
	const struct bytes name = imap_value_text(word->next), text = imap_value_text(imap_value_after(word, 2));
	const bool is_active = imap_value_is(imap_value_after(word, 3), "ACTIVE");

	note_script_failure(l, word);
	if (!imap_value_is(word, "XSCRIPT"))
		return;
	if (l->out == NULL) {
		l->has_active |= is_active;
	} else if (l->is_review) {
		PRINTER_ROW(l->out, cell_text(name), cell_bool(is_active),
		            is_active ? cell_text(text) : cell_str(NULL));
		printer_text(l->out, "script: %.*s%s\n", BYTES_FMT(name), is_active ? ", active" : "");
		if (is_active)
			print_indented_script(l->out, text);
	} else if (l->only == NULL) {
		const char *label = !is_active ? "no" : l->failure.kind != FAULT_NONE ? "fails" : "yes";

		l->count++;
		PRINTER_ROW(l->out, cell_str(label), cell_bool(is_active), cell_number(text.n), cell_text(name));
	} else if (bytes_equal_str(name, l->only)) {
		l->count++;
		printer_field(l->out, "text", cell_text(text));
		printer_text(l->out, "%.*s", BYTES_FMT(text));
	}
}

/* COLUMNS is NULL if no list is printed. */
static bool read_user_scripts(const struct config *config, const char *user, const struct table_column *columns,
                              struct script_listing *l, struct fault *why)
{
	struct imap_client *asker;
	struct cluster c;
	char separator = '\0';
	bool ok;

	if (!cluster_read(config, &c, why))
		return false;
	if (columns != NULL)
		printer_list(l->out, "scripts", columns);
	asker = imap_admin_at_frontend(config, &c, &separator, why);
	ok = asker != NULL && imap_admin_ask_scripts(asker, bytes_of(user), print_script, l, why);
	imap_client_free(&asker);
	cluster_fini(&c);
	return ok;
}

bool sieve_print_for_review(const struct config *config, const char *user, struct printer *out, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name" }, { .key = "active" }, { .key = "text" }, { 0 }
	};
	struct script_listing l = { .out = out, .is_review = true };

	return read_user_scripts(config, user, columns, &l, why);
}

bool sieve_find_active(const struct config *config, const char *user, bool *exists_r, struct fault *why)
{
	struct script_listing l = { .out = NULL };
	const bool ok = read_user_scripts(config, user, NULL, &l, why);

	*exists_r = l.has_active;
	return ok;
}

static bool list_scripts(const struct config *config, const char *user, const char *only, struct printer *out,
                         struct fault *why)
{
	struct script_listing l = { .out = out, .only = only };
	const bool ok = read_user_scripts(config, user, only == NULL ? script_columns : NULL, &l, why);

	if (ok && l.count == 0 && only != NULL)
		return fault_set(why, FAULT_CLIENT, "%s has no script \"%s\"", user, only);
	if (ok && l.count == 0)
		printer_text(out, "%s has no scripts\n", user);
	if (ok && only == NULL)
		printer_field(out, "failure", cell_str(l.failure.kind != FAULT_NONE ? l.failure.what : NULL));
	if (ok && only == NULL && l.failure.kind != FAULT_NONE)
		printer_text(out, "The active script cannot run: %s\n", l.failure.what);
	return ok;
}

static bool run_sieve_list(const struct args *a, struct fault *why)
{
	return list_scripts(a->config, a->operands[0], a->operands[1], a->out, why);
}

/* ---- roost sieve failing ---- */

struct failing_users {
	struct printer *out;
	struct arena arena;
	struct bytes *at;
	size_t count, cap;
	struct bytes incomplete; /* why some may be missing */
};

static void note_failing_user(void *arg, const struct imap_value *word)
{
	struct failing_users *f = arg;
	const struct bytes text = arena_copy(&f->arena, imap_value_text(word->next));

	if (imap_value_is(word, "XINCOMPLETE")) {
		f->incomplete = text;
	} else if (imap_value_is(word, "XFAILINGENTRY")) {
		PRINTER_ROW(f->out, cell_str(NULL), cell_text(text));
		printer_text(f->out, "%.*s\n", BYTES_FMT(text));
	} else if (imap_value_is(word, "XFAILING")) {
		f->at = arena_grow(&f->arena, f->at, f->count, &f->cap, sizeof(*f->at));
		f->at[f->count++] = text;
	}
}

static bool print_failing_users(const struct config *config, const struct services *master, struct printer *out,
                                struct fault *why)
{
	struct failing_users f = { .out = out };
	struct imap_client *asker = imap_admin_open(config, master, NULL, why);
	bool ok = asker != NULL && imap_client_query(asker, BYTES_LIT("XSCRIPTS \"\""), note_failing_user, &f, why);

	if (f.count > 0)
		qsort(f.at, f.count, sizeof(*f.at), order_bytes);
	for (size_t i = 0; ok && i < f.count; i++) {
		struct script_listing l = { .count = 0 };

		/* A refusal means that the user has just been moved or deleted. */
		ok = imap_admin_ask_scripts(asker, f.at[i], note_script_failure, &l, why) || imap_client_is_done(asker);
		if (l.failure.kind != FAULT_NONE) {
			PRINTER_ROW(out, cell_text(f.at[i]), cell_str(l.failure.what));
			printer_text(out, "%.*s: %s\n", BYTES_FMT(f.at[i]), l.failure.what);
		}
	}
	if (ok && f.incomplete.n > 0)
		ok = fault_set(why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(f.incomplete));
	imap_client_free(&asker);
	arena_fini(&f.arena);
	return ok;
}

static int list_failing_users(const struct config *config, const struct cluster *c, struct printer *out)
{
	int status = 0;

	printer_list(out, "failures", failure_columns);
	for (const struct cluster_server *s = c->servers; s < c->servers + c->server_count; s++) {
		const struct services *master = cluster_connected_master(c, bytes_of(s->name));
		struct fault why;

		if (master != NULL ? print_failing_users(config, master, out, &why)
		                   : fault_set(&why, FAULT_TRANSIENT, "it has no master"))
			continue;
		(void)fault_context(&why, "the list of %s is incomplete", s->name);
		status = command_failed(&why);
	}
	if (status == 0 && out->rows == 0)
		printer_text(out, "All active scripts can run.\n");
	printer_field(out, "complete", cell_bool(status == 0));
	return out->rows > 0 ? 1 : status;
}

static int run_sieve_failing(const struct args *a)
{
	struct cluster c;
	struct fault why;
	int status;

	if (!cluster_read(a->config, &c, &why))
		return command_failed(&why);
	status = list_failing_users(a->config, &c, a->out);
	cluster_fini(&c);
	return status;
}

static enum cli_effect effect_of_sieve_list(const struct args *a)
{
	return a->count > 1 ? COMMAND_READS_PRIVATE : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_sieve_list = {
	.name = "sieve list",
	.summary = "List a user's scripts, or print one",
	.operands = "USER [SCRIPT]",
	.description = "Lists the scripts of USER, or prints the text of SCRIPT. An active script that cannot run is "
	               "marked `fails`. To list the global scripts, use `sieveshell`.",
	.example = "roost sieve list fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_sieve_list,
	.run = run_sieve_list,
};

const struct cli_command roost_sieve_failing = {
	.name = "sieve failing",
	.summary = "List the active scripts that cannot run",
	.description = "Lists the users and mailboxes whose scripts cannot run, and the operator's scripts that "
	               "cannot run, up to 10,000 per server. The exit status is 1 if there are any, or if the list "
	               "is incomplete.",
	.example = "roost sieve failing",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_sieve_failing,
};
/* clang-format on */
