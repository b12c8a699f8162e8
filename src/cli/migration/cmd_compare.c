/* cmd_compare.c - `roost user compare`: the differences between a user at Cyrus and the same user here.
 *
 * Both sides are read as the user's client would read them. XFER deletes the source, so its inventory can be saved
 * beforehand. Imported users and other sources get the import's check instead (compare_imported.h). */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "command.h"
#include "compare_imported.h"
#include "compare_move.h"
#include "differences.h"
#include "inventory_imap.h"
#include "net_address.h"
#include "sieve_remote.h"
#include "tree_home.h"
#include "visibility.h"

#define COMPARE_PATIENCE_MS 120000
#define COMPARE_LITERAL_MAX (64u << 20)

struct compare_run {
	struct arena arena;
	const struct args *args;
	const char *name; /* as the operator has typed it */
	struct imap_dial dial;
	const char *master, *password_file, *password, *sieve, *save, *reader;
	const char *old_name; /* at the source, if the import's check is used; otherwise empty */
	bool is_shared, skips_scripts, ignores_new;
	bool is_before_move; /* the source is Cyrus, and Roost does not have the user yet */
	struct bytes root;
	const char *subject;
	struct inventory source, here;
	size_t folders, messages; /* at the side that was read last */
	struct fault why;
};

/* *DIAL_R has no address if the source is a file. */
static bool read_source_url(const struct args *a, struct arena *arena, struct imap_dial *dial_r, struct fault *why)
{
	const char *source = a->operands[1];

	*dial_r = (struct imap_dial){ .ca_file = args_text(a, "--ca-file"),
		                      .is_plain = args_has(a, "--no-tls"),
		                      .patience_ms = COMPARE_PATIENCE_MS };
	if (strstr(source, "://") == NULL)
		return (!args_has(a, "--master") && !args_has(a, "--save")) ||
		       fault_set(why, FAULT_CLIENT,
		                 "--master and --save need a source of the form imap[s]://HOST[:PORT]");
	if (!args_has(a, "--master") || !args_has(a, "--password-file"))
		return fault_set(why, FAULT_CLIENT,
		                 "name an administrator of the source with --master and --password-file");
	return import_read_url(arena, source, "imap", (unsigned[]){ 143, 993 }, dial_r, why);
}

static bool check_compare(const struct args *a, struct fault *why)
{
	struct arena arena = { .is_secret = true };
	struct imap_dial dial;
	const bool ok = read_source_url(a, &arena, &dial, why);

	arena_fini(&arena);
	return ok;
}

static bool find_compared_tree(struct compare_run *c)
{
	const struct names names = names_of(c->args->config, BYTES_NONE, true);
	struct buffer text = { 0 };
	const bool ok = tree_home_root(c->args->config, c->name, c->is_shared, &text, &c->why);

	c->root = arena_copy(&c->arena, buffer_bytes(&text));
	buffer_clear(&text);
	if (ok && c->reader == NULL && names_owner(&names, c->root, &text))
		c->reader = arena_str(&c->arena, buffer_bytes(&text));
	c->skips_scripts = c->skips_scripts || !names_is_user_root(c->root);
	c->subject = arena_printf(&c->arena, "%.*s as seen by %s, %s scripts", BYTES_FMT(c->root),
	                          c->reader != NULL ? c->reader : "an administrator",
	                          c->skips_scripts ? "without" : "with");
	buffer_fini(&text);
	return ok;
}

static struct inventory_reader reader_of_side(const struct compare_run *c, struct inventory *side,
                                              struct import_link *link)
{
	return (struct inventory_reader){ .inventory = side,
		                          .link = link,
		                          .names = names_of(c->args->config, bytes_of(c->reader), c->reader == NULL),
		                          .root = c->root };
}

static void add_compared_script(const struct compare_run *c, struct inventory *side, struct bytes name,
                                struct bytes text, bool is_active)
{
	struct buffer fields = { 0 };

	inventory_field(&fields, "text", BYTES_NONE, text);
	inventory_field(&fields, "active", BYTES_NONE, bytes_of(is_active ? "yes" : "no"));
	inventory_add(side, c->root, "script", name, &fields);
}

/* ---- the source ---- */

/* Roost drops the default domain from a name, but the source may need it. */
static const char *reader_at_source(const struct compare_run *c)
{
	if (!c->is_shared && strchr(c->name, '@') != NULL && strchr(c->reader, '@') == NULL)
		return c->name;
	return c->reader != NULL ? c->reader : "";
}

/* The refusal is not quoted, because a server may repeat what it was sent. */
static bool log_in_at_source(struct compare_run *c, struct import_link *link)
{
	struct buffer plain = { 0 };

	buffer_addf(&plain, "%s%c%s%c%s", reader_at_source(c), '\0', c->master, '\0', c->password);
	base64_encode(&link->sasl, buffer_bytes(&plain));
	explicit_bzero(plain.p, plain.n);
	buffer_fini(&plain);
	import_link_begin(link, "AUTHENTICATE PLAIN");
	return import_link_run(link, NULL, NULL, &c->why) ||
	       fault_set(&c->why, FAULT_CLIENT,
	                 "%s does not let %s log in for %s with SASL PLAIN: check both names and the password",
	                 c->dial.address, c->master, c->reader != NULL ? c->reader : c->master);
}

static bool read_source_scripts(struct compare_run *c)
{
	const struct bytes imap = bytes_of(c->dial.address);
	char *address = net_address_with_port(c->sieve != NULL ? bytes_of(c->sieve)
	                                                       : bytes_sub(imap, 0, bytes_rfind(imap, ':')),
	                                      4190);
	const struct sieve_server server = { .address = address,
		                             .ca_file = c->dial.ca_file,
		                             .is_plain = c->dial.is_plain,
		                             .master = c->master,
		                             .password = c->password };
	struct arena a = { 0 };
	struct sieve_remote *remote = sieve_remote_open(&server, bytes_of(c->reader), &a, &c->why);
	struct bytes active, name, text;
	struct map_iter it = { 0 };
	void *value;
	bool ok = remote != NULL && sieve_remote_active(remote, &active, &c->why);

	while (ok && map_next(sieve_remote_names(remote), &it, &name, &value)) {
		ok = sieve_remote_get(remote, name, &text, &c->why);
		add_compared_script(c, &c->source, name, text, bytes_equal(name, active));
	}
	arena_fini(&a);
	free(address);
	return ok || fault_context(&c->why, "cannot read the scripts (see --sieve and --no-sieve)");
}

static void note_cyrus_capability(void *arg, uint64_t number, const struct imap_value *word)
{
	(void)number;
	for (const struct imap_value *v = word->next; v != NULL; v = v->next)
		*(bool *)arg |= imap_value_is(v, "ANNOTATE-EXPERIMENT-1") || imap_value_is(v, "ANNOTATEMORE");
}

static bool choose_by_source(struct compare_run *c, struct import_link *link)
{
	bool is_like_cyrus = false;

	import_link_begin(link, "CAPABILITY");
	if (!import_link_run(link, note_cyrus_capability, &is_like_cyrus, &c->why))
		return false;
	if (!is_like_cyrus && !c->is_shared && !c->is_before_move)
		c->old_name = reader_at_source(c);
	return true;
}

static bool read_source_side(struct compare_run *c)
{
	struct import_link link = { .literal_max = COMPARE_LITERAL_MAX, .is_source = true };
	struct inventory_reader r = reader_of_side(c, &c->source, &link);
	bool ok;

	if (c->dial.address == NULL)
		return inventory_load(&c->source, c->args->operands[1], c->subject, &c->why);
	if (c->password == NULL)
		c->password = import_secret(&c->arena, c->password_file, &c->why);
	if (c->password == NULL)
		return false;
	if (!c->is_shared && !c->is_before_move &&
	    !compare_find_old_name(c->args->config, c->reader, &c->arena, &c->old_name, &c->why))
		return false;
	if (c->old_name[0] != '\0')
		return true;
	ok = (link.asker = import_link_dial(&c->dial, &c->why)) != NULL && log_in_at_source(c, &link) &&
	     choose_by_source(c, &link) && (c->old_name[0] != '\0' || inventory_read_imap(&r, &c->why));
	import_link_close(&link);
	if (c->old_name[0] != '\0')
		return ok;
	c->folders = r.folder_count;
	c->messages = r.message_count;
	if (ok && r.folder_count == 0 && c->is_before_move)
		return fault_set(&c->why, FAULT_CLIENT, "the source does not list %.*s", BYTES_FMT(c->root));
	if (ok && r.folder_count == 0)
		return fault_set(&c->why, FAULT_CLIENT,
		                 "the source does not list %.*s; use --save before an XFER, which deletes it there",
		                 BYTES_FMT(c->root));
	return ok && (c->skips_scripts || read_source_scripts(c));
}

/* ---- this side ---- */

static void note_compared_script(void *arg, uint64_t number, const struct imap_value *word)
{
	struct compare_run *c = arg;

	(void)number;
	if (imap_value_is(word, "XSCRIPT"))
		add_compared_script(c, &c->here, imap_value_text(word->next),
		                    imap_value_text(imap_value_after(word, 2)),
		                    imap_value_is(imap_value_after(word, 3), "ACTIVE"));
	else if (imap_value_is(word, "XCANNOTRUN"))
		inventory_add(&c->here, c->root, "the active script cannot run:", imap_value_text(word->next),
		              &(struct buffer){ 0 });
}

static bool read_scripts_here(struct compare_run *c, const struct services *at, struct names names)
{
	struct import_link link = { .literal_max = COMPARE_LITERAL_MAX };
	struct buffer inbox = { 0 };
	bool ok;

	names.alt = false;
	names.is_admin = true;
	names.user = BYTES_NONE;
	names_to_external(&names, c->root, &inbox);
	import_link_begin(&link, "XSCRIPTS");
	import_link_add(&link, buffer_bytes(&inbox));
	ok = import_link_to_cluster(&link, c->args->config, at, NULL, &c->why) &&
	     import_link_run(&link, note_compared_script, c, &c->why);
	import_link_close(&link);
	buffer_fini(&inbox);
	return ok;
}

static void compare_with_directory(const struct inventory_reader *r, struct visibility *v)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	for (size_t i = 0; i < r->folder_count; i++) {
		name = r->folders[i].internal;
		(void)map_take(&v->mail, name);
		if (map_get(&v->listed, name) == NULL) {
			differences_add(v->out, name, "the directory does not have it");
			v->problems++;
		}
	}
	for (; map_next(&v->mail, &it, &name, &value); v->problems++)
		differences_add(v->out, name, INVENTORY_UNREAD ": %s does not list it", v->home->server);
}

static bool read_this_side(struct compare_run *c, struct visibility *v)
{
	struct import_link link = { .literal_max = COMPARE_LITERAL_MAX };
	struct inventory_reader r = reader_of_side(c, &c->here, &link);
	const bool ok = import_link_to_cluster(&link, c->args->config, &v->home->at, c->reader, &c->why) &&
	                inventory_read_imap(&r, &c->why);
	bool has_root = false;

	import_link_close(&link);
	c->folders = r.folder_count;
	c->messages = r.message_count;
	for (size_t i = 0; i < r.folder_count; i++)
		has_root = has_root || bytes_equal(r.folders[i].internal, c->root);
	if (ok)
		compare_with_directory(&r, v);
	return ok && (c->skips_scripts || !has_root || read_scripts_here(c, &v->home->at, r.names));
}

static void print_compare_summary(const struct compare_run *c, const struct visibility *v, size_t count)
{
	printer_field(v->out, "mailbox", cell_text(c->root));
	printer_field(v->out, "server", cell_str(v->home->server));
	printer_field(v->out, "folders", cell_number(c->folders));
	printer_field(v->out, "messages", cell_number(c->messages));
	printer_field(v->out, "scripts_compared", cell_bool(!c->skips_scripts));
	printer_field(v->out, "other_mailboxes", cell_number(v->others));
	printer_text(v->out, "%.*s on %s: %zu folders, %zu messages, %zu difference%s", BYTES_FMT(c->root),
	             v->home->server, c->folders, c->messages, count, count == 1 ? "" : "s");
	if (c->skips_scripts && names_is_user_root(c->root))
		printer_text(v->out, "; scripts were not compared");
	if (v->others > 0)
		printer_text(v->out, "; calendars and other non-mail folders (%zu) were not compared", v->others);
	printer_text(v->out, "\n");
}

/* Adds the number of differences to *COUNT. */
static bool run_import_check(struct compare_run *c, size_t *count)
{
	struct import_job j = { .arena.is_secret = true,
		                .pace_lock = PTHREAD_MUTEX_INITIALIZER,
		                .config = c->args->config,
		                .imap = c->dial,
		                .master = c->master,
		                .password = c->password,
		                .sieve = c->sieve,
		                .skips_scripts = c->skips_scripts,
		                .max_wait_ms = COMPARE_PATIENCE_MS,
		                .out = c->args->out };
	const bool ok = compare_imported(&j, c->old_name, c->reader, &c->why);

	c->folders = j.accounts[0].folder_count;
	c->messages = j.accounts[0].counts[IMPORT_CHECKED];
	*count += j.counts[IMPORT_DIFFERENCES] + j.counts[IMPORT_PROBLEMS];
	import_job_fini(&j);
	return ok;
}

static bool count_differences(struct compare_run *c, struct visibility *v, size_t *count)
{
	if (c->old_name[0] != '\0')
		return run_import_check(c, count);
	if (!read_this_side(c, v))
		return false;
	*count += inventory_compare(&c->source, &c->here, c->ignores_new, v->out);
	return true;
}

/* Returns the exit status. */
static int compare_sides(struct compare_run *c)
{
	struct cluster cluster;
	struct visibility v = { .cluster = &cluster, .root = c->root, .out = c->args->out };
	size_t count = 0;
	const bool ok = cluster_read(c->args->config, &cluster, &c->why) &&
	                visibility_check(&v, c->args->config, &c->why) &&
	                (v.home != NULL ||
	                 fault_set(&c->why, FAULT_CLIENT, "no Roost server serves %.*s", BYTES_FMT(c->root))) &&
	                count_differences(c, &v, &count);

	count += v.problems;
	if (ok)
		print_compare_summary(c, &v, count);
	visibility_fini(&v);
	cluster_fini(&cluster);
	return ok ? count > 0 : command_failed(&c->why);
}

static void compare_run_fini(struct compare_run *c)
{
	arena_fini(&c->source.arena);
	arena_fini(&c->here.arena);
	arena_fini(&c->arena);
}

int compare_around_move(const struct args *a, const char *user, const char *address, compare_move_fn *move, void *arg)
{
	struct compare_run c = { .arena.is_secret = true,
		                 .args = a,
		                 .name = user,
		                 .old_name = "",
		                 .dial = { .scheme = "imap",
		                           .address = address,
		                           .ca_file = config_string(a->config, "cyrus_ca_file"),
		                           .patience_ms = COMPARE_PATIENCE_MS },
		                 .master = config_string(a->config, "cyrus_account"),
		                 .password = config_string(a->config, "cyrus_secret"),
		                 .skips_scripts = args_has(a, "--no-sieve"),
		                 .ignores_new = true,
		                 .is_before_move = true };
	int status;

	if (!find_compared_tree(&c) || !read_source_side(&c)) {
		(void)fault_context(&c.why, "%s stays at Cyrus, unless you add --no-compare", user);
		status = command_failed(&c.why);
	} else if (move(arg, &c.why)) {
		status = compare_sides(&c);
	} else {
		(void)fault_context(&c.why, "%s", user);
		status = command_failed(&c.why);
	}
	compare_run_fini(&c);
	return status;
}

static int run_user_compare(const struct args *a)
{
	struct compare_run c = { .arena.is_secret = true,
		                 .args = a,
		                 .name = a->operands[0],
		                 .is_shared = args_has(a, "--shared"),
		                 .is_before_move = args_has(a, "--save"),
		                 .old_name = "",
		                 .master = args_text(a, "--master"),
		                 .password_file = args_text(a, "--password-file"),
		                 .sieve = args_text(a, "--sieve"),
		                 .save = args_text(a, "--save"),
		                 .reader = args_text(a, "--as"),
		                 .skips_scripts = args_has(a, "--no-sieve"),
		                 .ignores_new = args_has(a, "--ignore-new") };
	int status = 0;

	(void)signal(SIGPIPE, SIG_IGN);
	differences_begin(a->out);
	if (!read_source_url(a, &c.arena, &c.dial, &c.why) || !find_compared_tree(&c) || !read_source_side(&c) ||
	    (c.save != NULL && !inventory_save(&c.source, c.save, c.subject, &c.why)))
		status = command_failed(&c.why);
	else if (c.save != NULL)
		(void)printf("%.*s: %zu folders and %zu messages are recorded in %s\n", BYTES_FMT(c.root), c.folders,
		             c.messages, c.save);
	else
		status = compare_sides(&c);
	compare_run_fini(&c);
	return status;
}

static enum cli_effect effect_of_compare(const struct args *a)
{
	return args_has(a, "--save") ? COMMAND_LOCAL : COMMAND_READS_PRIVATE;
}

/* clang-format off */
const struct cli_command roost_user_compare = {
	.name = "user compare",
	.summary = "Compare a user's mail with the original on another server",
	.operands = "NAME SOURCE",
	.usage = "NAME imap[s]://HOST[:PORT] --master NAME --password-file FILE [--save FILE | --json] "
	         "[--sieve HOST[:PORT]] [--ca-file FILE | --no-tls] [--no-sieve] [--ignore-new] "
	         "[--shared [--as USER]] [-C FILE | --murder DIR]\n"
	         "NAME FILE [--no-sieve] [--ignore-new] [--shared [--as USER]] [--json] [-C FILE | --murder DIR]",
	.description = "Lists the differences between the user in Roost and the same user on a Cyrus backend, or in "
	               "a file that `--save` has written. An imported user, or one on another IMAP server, is compared as by "
	               "`roost import --check`. The exit status is 1 if there are differences.",
	.example = "roost user compare fred imaps://old.example.com --master cyrus \\\n"
	           "    --password-file secret",
	.options = OPTIONS(
		{ .name = "--master", .value = "NAME", .flags = OPTION_NOT_EMPTY,
		  .help = "Log in to the source as this administrator, on behalf of the user, with SASL PLAIN." },
		{ .name = "--password-file", .value = "FILE", .flags = OPTION_NOT_EMPTY,
		  .help = "Read the administrator's password from FILE." },
		{ .name = "--save", .value = "FILE", .flags = OPTION_NOT_EMPTY,
		  .help = "Do not compare. Record the state at Cyrus in FILE, for a comparison after `xfer`." },
		{ .name = "--sieve", .value = "HOST[:PORT]", .flags = OPTION_NOT_EMPTY,
		  .help = "The source's ManageSieve service. The default is port 4190 on the same host." },
		{ .name = "--no-sieve", .help = "Do not compare Sieve scripts." },
		{ .name = "--ca-file", .value = "FILE", .flags = OPTION_NOT_EMPTY,
		  .help = "Verify the source's certificate with the CA in FILE." },
		{ .name = "--no-tls", .help = "Do not use STARTTLS." },
		{ .name = "--ignore-new", .help = "Do not report mail that has arrived in the meantime." },
		{ .name = "--shared", .help = "NAME is a shared folder, not a user." },
		{ .name = "--as", .value = "USER", .needs = "--shared", .flags = OPTION_NOT_EMPTY,
		  .help = "Read the shared folders as this user." },
		{ .name = "--json", .excludes = "--save", .help = "Print the differences as one JSON object." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_compare,
	.check = check_compare,
	.run_with_status = run_user_compare,
};
/* clang-format on */
