/* cmd_quota.c - `roost quota show`, `set`, `remove` and `list`. Domains' quotas are in the registry, and all others at
 * the servers of their mailboxes. */
#include <stdio.h>

#include "arena_grow.h"
#include "command.h"
#include "domain_edit.h"
#include "imap_client.h"
#include "location.h"
#include "names.h"
#include "page_options.h"
#include "quota_remote.h"
#include "quota_roots.h"
#include "quota_size.h"
#include "registry_remote.h"
#include "tree_home.h"
#include "user_domain.h"

#define FIND_MS 20000
/* The list has the domains first. Where a page begins is one of these, and then a name. */
#define AFTER_DOMAIN "domain:"
#define FROM_MAILBOX "mailbox:"

struct placed_mailbox {
	struct bytes name, server;
};

struct quota_command {
	const struct args *args;
	struct quota_remote remote;
	struct registry_txn *txn;

	bool is_given[QUOTA_ALL_RESOURCES]; /* the limits to change */
	uint64_t wanted[QUOTA_ALL_RESOURCES];

	struct bytes domain, root; /* the operand is one of these */
	struct quota_figures figures;
	struct placed_mailbox *mailboxes;
	size_t count, room;

	size_t rows_left; /* of a list */
	struct bytes from, next;
};

/* ---- output ---- */

/* clang-format off */
static const struct table_column quota_columns[] = {
	{ "name", "NAME", -30, false }, { "kind", "KIND", -6, false },
	{ NULL, "USED", 8, false }, { NULL, "LIMIT", 8, false }, { NULL, "USE%", 5, false },
	{ "used_kb", NULL, 0, false }, { "quota_kb", NULL, 0, false },
	{ "messages", "MESSAGES", 9, false }, { "max_messages", "LIMIT", 9, false },
	{ "folders", "FOLDERS", 7, false }, { "max_folders", "LIMIT", 6, false },
	{ 0 },
};
/* clang-format on */

static void print_figures(struct printer *out, struct bytes name, const char *kind, const struct quota_figures *f)
{
	const uint64_t used = f->used[QUOTA_STORAGE], limit = f->limit[QUOTA_STORAGE];
	struct arena a = { 0 };

	PRINTER_ROW(out, cell_text(name), cell_str(kind), quota_size_cell(&a, used), quota_size_cell(&a, limit),
	            quota_number_cell(limit == QUOTA_NONE || limit == 0 ? QUOTA_NONE : used * 100 / limit),
	            quota_number_cell(used), quota_number_cell(limit), quota_number_cell(f->used[QUOTA_MESSAGE]),
	            quota_number_cell(f->limit[QUOTA_MESSAGE]), quota_number_cell(f->used[QUOTA_MAILBOX]),
	            quota_number_cell(f->limit[QUOTA_MAILBOX]));
	arena_fini(&a);
}

static void print_root(struct quota_command *c, struct bytes root)
{
	struct names names = names_of(c->args->config, BYTES_NONE, true);
	const bool is_user = names_is_user_root(root);
	struct buffer name = { 0 };

	names.is_utf8 = true;
	if (is_user)
		(void)names_owner(&names, root, &name);
	else
		names_to_external(&names, root, &name);
	print_figures(c->args->out, buffer_bytes(&name), is_user ? "user" : "folder", &c->figures);
	buffer_fini(&name);
}

static void print_domain(struct quota_command *c, struct bytes domain)
{
	print_figures(c->args->out, bytes_of(arena_printf(c->args->arena, "@%.*s", BYTES_FMT(domain))), "domain",
	              &c->figures);
}

/* ---- one domain ---- */

static bool read_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quota_command *c = arg;

	quota_figures_clear(&c->figures);
	domain_quota_figures(t, c->domain, &c->figures.used[QUOTA_STORAGE], &c->figures.limit[QUOTA_STORAGE]);
	return domain_check_exists(t, c->domain, why);
}

static bool change_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quota_command *c = arg;

	return domain_check_exists(t, c->domain, why) &&
	       domain_edit_quota(t, c->args->config, c->domain, c->wanted[QUOTA_STORAGE], why) &&
	       read_domain(c, t, why);
}

static bool run_for_domain(struct quota_command *c, bool changes, struct fault *why)
{
	if (!domain_operand(c->args->operands[0], c->args->arena, &c->domain, why) ||
	    !registry_remote_once(c->args->config, changes ? change_domain : read_domain, c, why))
		return false;
	printer_list(c->args->out, "quotas", quota_columns);
	print_domain(c, c->domain);
	return true;
}

/* ---- one user or folder ---- */

static void keep_mailbox(struct quota_command *c, struct bytes name, struct bytes location)
{
	c->mailboxes = arena_grow(c->args->arena, c->mailboxes, c->count, &c->room, sizeof(*c->mailboxes));
	c->mailboxes[c->count++] = (struct placed_mailbox){ arena_copy(c->args->arena, name),
		                                            arena_copy(c->args->arena, location_of(location).server) };
}

static void note_active(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	if (is_active)
		keep_mailbox(arg, name, location);
}

/* The root's mailbox becomes the first one. */
static bool find_root(struct quota_command *c, struct fault *why)
{
	const struct args *a = c->args;
	const bool is_folder = args_has(a, "--folder");
	struct buffer root = { 0 };
	bool ok = tree_home_root(a->config, a->operands[0], is_folder, &root, why);

	c->root = arena_adopt(c->args->arena, &root);
	ok = ok && user_check_owner_in_domain(a->config, c->root, why) &&
	     cluster_find(a->config, c->root, note_active, c, why);
	return ok && (c->count > 0 ||
	              fault_set(why, FAULT_CLIENT, "there is no %s %s", is_folder ? "folder" : "user", a->operands[0]));
}

static bool change_root(struct quota_command *c, struct fault *why)
{
	bool differs = false;

	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (c->is_given[i] && c->figures.limit[i] != c->wanted[i]) {
			c->figures.limit[i] = c->wanted[i];
			differs = true;
		}
	}
	return !differs || quota_remote_set(&c->remote, c->mailboxes[0].server, c->root, &c->figures, why);
}

/* If there are mailboxes below the root on other servers, one of them becomes the second. */
static bool find_uncounted(struct quota_command *c, struct fault *why)
{
	const struct bytes words[] = { c->root, c->mailboxes[0].server };

	return cluster_command(c->args->config, "XBELOW", words, 2, FIND_MS, note_active, c, why);
}

static void print_uncounted(struct quota_command *c)
{
	printer_field(c->args->out, "has_folders_elsewhere", cell_bool(c->count > 1));
	if (c->count == 1)
		return;
	printer_text(c->args->out, "This quota applies only on %.*s, but there are folders on %.*s.\n",
	             BYTES_FMT(c->mailboxes[0].server), BYTES_FMT(c->mailboxes[1].server));
	if (names_is_user_root(c->root))
		printer_text(c->args->out, "`roost user gather` moves a user's folders to one server.\n");
}

static bool run_for_root(struct quota_command *c, bool changes, struct fault *why)
{
	const struct config *config = c->args->config;

	if (!find_root(c, why) || !quota_remote_open(&c->remote, config, why) ||
	    !quota_remote_get(&c->remote, c->mailboxes[0].server, c->root, &c->figures, why) ||
	    !(changes ? change_root(c, why) : find_uncounted(c, why)))
		return false;
	printer_list(c->args->out, "quotas", quota_columns);
	print_root(c, c->root);
	if (c->figures.limit[QUOTA_ANNOTATIONS] != QUOTA_NONE)
		printer_text(c->args->out, "Annotations use %llu of %llu KiB.\n",
		             (unsigned long long)c->figures.used[QUOTA_ANNOTATIONS],
		             (unsigned long long)c->figures.limit[QUOTA_ANNOTATIONS]);
	if (!changes)
		print_uncounted(c);
	return true;
}

/* ---- list ---- */

static bool print_listed_domain(void *arg, struct bytes domain, const json_t *record)
{
	struct quota_command *c = arg;

	if (json_object_get(record, "quota_kb") != NULL && (c->domain.n == 0 || bytes_equal(domain, c->domain))) {
		quota_figures_clear(&c->figures);
		domain_quota_figures(c->txn, domain, &c->figures.used[QUOTA_STORAGE], &c->figures.limit[QUOTA_STORAGE]);
		print_domain(c, domain);
		if (--c->rows_left == 0)
			c->next = bytes_of(arena_printf(c->args->arena, AFTER_DOMAIN "%.*s", BYTES_FMT(domain)));
	}
	return c->rows_left > 0;
}

static bool print_domains(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quota_command *c = arg;

	c->txn = t;
	registry_list(t, DOMAIN_RECORDS, c->domain, bytes_from(c->from, sizeof(AFTER_DOMAIN) - 1), print_listed_domain,
	              c);
	return true;
}

static void note_candidate(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct quota_command *c = arg;
	size_t offset;

	if (is_active && mailbox_is_mail(acl) && cluster_domain_has(c->args->config, c->domain, name) &&
	    (args_has(c->args, "--all") || names_is_user_root(name) || names_owner_level(name, &offset).n == 0))
		keep_mailbox(c, name, location);
}

static bool has_limit(const struct quota_figures *f)
{
	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (f->limit[i] != QUOTA_NONE)
			return true;
	}
	return false;
}

/* A name that its server refuses concerns one customer, and must not fail the list for all. */
static bool list_root_quota(struct quota_command *c, const struct placed_mailbox *m, struct fault *why)
{
	struct fault failure;

	if (!user_check_owner_in_domain(c->args->config, m->name, &failure)) {
		(void)fprintf(stderr, "warning: not listed: %s\n", failure.what);
	} else if (quota_remote_get(&c->remote, m->server, m->name, &c->figures, &failure)) {
		if (has_limit(&c->figures)) {
			print_root(c, m->name);
			c->rows_left--;
		}
	} else if (failure.code == IMAP_ERROR_CANNOT) {
		(void)fprintf(stderr, "warning: not listed: %.*s: %s\n", BYTES_FMT(m->name), failure.what);
	} else {
		return fault_set(why, failure.kind, "the list is incomplete: %s", failure.what);
	}
	return true;
}

/* The list continues without a server that fails. */
static bool list_root_quotas(struct quota_command *c, struct bytes from, struct fault *why)
{
	const struct args *a = c->args;
	struct cluster_page page = { .prefix = cluster_domain_prefix(a->config, c->domain, a->arena),
		                     .from = from,
		                     .limit = args_number(a, "--limit", 0),
		                     .arena = a->arena };
	size_t done = 0;
	bool ok = true;

	if (!quota_roots_list(a->config, &page, note_candidate, c, why))
		return false;
	while (done < c->count && c->rows_left > 0)
		ok = list_root_quota(c, &c->mailboxes[done++], why) && ok;
	from = done < c->count ? c->mailboxes[done].name : page.from;
	if (from.n > 0)
		c->next = bytes_of(arena_printf(a->arena, FROM_MAILBOX "%.*s", BYTES_FMT(from)));
	return ok;
}

static bool list_quotas(struct quota_command *c, struct fault *why)
{
	const struct args *a = c->args;
	const char *domain = args_text(a, "--domain");
	struct bytes first_root = BYTES_NONE;

	c->from = bytes_of(args_text(a, "--from"));
	c->rows_left = args_number(a, "--limit", SIZE_MAX);
	if (bytes_starts(c->from, BYTES_LIT(FROM_MAILBOX)))
		first_root = bytes_from(c->from, sizeof(FROM_MAILBOX) - 1);
	else if (c->from.n > 0 && !bytes_starts(c->from, BYTES_LIT(AFTER_DOMAIN)))
		return page_fail_unknown(why);
	if ((domain != NULL && !domain_operand(domain, a->arena, &c->domain, why)) ||
	    !quota_remote_open(&c->remote, a->config, why))
		return false;
	printer_list(a->out, "quotas", quota_columns);
	if ((first_root.n == 0 && !registry_remote_if_kept(a->config, print_domains, c, NULL, why)) ||
	    (c->rows_left > 0 && !list_root_quotas(c, first_root, why)))
		return false;
	page_print_next(a, c->next);
	return true;
}

/* ---- the commands ---- */

static bool names_a_domain(const struct args *a)
{
	return a->operands[0][0] == '@' && !args_has(a, "--folder");
}

static bool run_quota(struct quota_command *c, bool changes, struct fault *why)
{
	const bool ok = c->args->count == 0       ? list_quotas(c, why)
	                : names_a_domain(c->args) ? run_for_domain(c, changes, why)
	                                          : run_for_root(c, changes, why);

	quota_remote_close(&c->remote);
	return ok;
}

static bool run_quota_read(const struct args *a, struct fault *why)
{
	return run_quota(&(struct quota_command){ .args = a }, false, why);
}

static bool run_quota_set(const struct args *a, struct fault *why)
{
	struct quota_command c = {
		.args = a,
		.is_given = { a->count > 1, args_has(a, "--messages"), args_has(a, "--folders") },
		.wanted = { QUOTA_NONE, args_number(a, "--messages", 0), args_number(a, "--folders", 0) },
	};

	if (a->count > 1)
		(void)quota_parse_kb(a->operands[1], &c.wanted[QUOTA_STORAGE]);
	return run_quota(&c, true, why);
}

static bool run_quota_remove(const struct args *a, struct fault *why)
{
	struct quota_command c = { .args = a,
		                   .is_given = { true, true, true, true },
		                   .wanted = { QUOTA_NONE, QUOTA_NONE, QUOTA_NONE, QUOTA_NONE } };

	return run_quota(&c, true, why);
}

static bool check_quota_set(const struct args *a, struct fault *why)
{
	const bool has_counts = args_has(a, "--messages") || args_has(a, "--folders");
	uint64_t kb;

	if (a->count > 1 && !quota_parse_kb(a->operands[1], &kb))
		return fault_set(why, FAULT_CLIENT, "SIZE must be " QUOTA_SIZE_FORMS);
	if (has_counts && names_a_domain(a))
		return fault_set(why, FAULT_CLIENT, "only the size of a domain can be limited");
	return a->count > 1 || has_counts || fault_set(why, FAULT_CLIENT, "give SIZE, --messages or --folders");
}

/* clang-format off */
#define OPTION_FOLDER \
	{ .name = "--folder", .help = "NAME is a folder as administrators name it, such as `sales` or `user/fred/Archive`." }

const struct cli_command roost_quota = {
	.name = "quota",
	.summary = "Show and set quotas",
	.description = "NAME is a user, a domain such as `@example.com`, or with `--folder` a folder.",
	.example = "roost quota set fred 2G",
	.manual = "quotas.md",
};

const struct cli_command roost_quota_show = {
	.name = "quota show",
	.summary = "Show the quota of a user, domain or folder",
	.operands = "NAME",
	.description = "Shows the limits of NAME, and the usage of each resource that is limited.",
	.example = "roost quota show fred\nroost quota show @example.com",
	.options = OPTIONS(OPTION_FOLDER, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_quota_read,
};

const struct cli_command roost_quota_set = {
	.name = "quota set",
	.summary = "Set the quota of a user, domain or folder",
	.operands = "NAME [SIZE]",
	.description = "Limits the mail of NAME to SIZE, such as `500M` or `1.5G`. `none` removes a limit, and limits "
	               "that are not given stay as they are.",
	.example = "roost quota set fred 2G --messages 100000\nroost quota set --folder sales 10G",
	.options = OPTIONS(
		{ .name = "--messages", .value = "N", .parse = quota_parse_count, .expects = QUOTA_COUNT_FORMS,
		  .help = "Limit the number of messages." },
		{ .name = "--folders", .value = "N", .parse = quota_parse_count, .expects = QUOTA_COUNT_FORMS,
		  .help = "Limit the number of folders." },
		OPTION_FOLDER, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_quota_set,
	.run = run_quota_set,
};

const struct cli_command roost_quota_remove = {
	.name = "quota remove",
	.summary = "Remove the quota of a user, domain or folder",
	.operands = "NAME",
	.description = "Removes all limits of NAME. A folder that has had limits does not count for a quota above it.",
	.example = "roost quota remove fred",
	.options = OPTIONS(OPTION_FOLDER, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_quota_remove,
};

const struct cli_command roost_quota_list = {
	.name = "quota list",
	.summary = "List all quotas",
	.description = "Lists the domains, users and shared folders that have limits, with their usage.",
	.example = "roost quota list",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the quotas in this domain." },
		{ .name = "--all", .help = "Also list the limits on users' single folders." },
		OPTIONS_OF_PAGE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_quota_read,
};
/* clang-format on */
