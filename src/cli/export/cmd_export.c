/* cmd_export.c - `roost export`: a user, or a shared tree, as files. A user's mail is read in his name, since \Seen
 * and subscriptions are his own. */
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "command.h"
#include "export_account.h"
#include "export_fetch.h"
#include "imap_lex.h"
#include "names.h"
#include "tree_home.h"
#include "user_data.h"
#include "user_name.h"

struct exporting {
	struct export_files files;
	struct arena arena;
	struct names names;      /* with the server's separator and namespace */
	struct bytes top;        /* "INBOX", or the shared tree's name */
	struct bytes domain;     /* of a shared tree, from names_cut_domain(); not part of TOP */
	struct buffer mailboxes; /* each as of buffer_add_bytes32() */
	struct buffer subscriptions;
	struct buffer omitted; /* the names of the kinds of data that an export cannot store */
	size_t refused_collections;
};

static bool is_at_or_below(const struct exporting *e, struct bytes name, struct bytes top)
{
	return bytes_starts(name, top) && (name.n == top.n || name.p[top.n] == (uint8_t)e->names.sep);
}

static bool is_exported(const struct exporting *e, struct bytes name)
{
	if (!e->names.alt)
		return bytes_equal(names_cut_domain(&e->names, &name), e->domain) && is_at_or_below(e, name, e->top);
	return !is_at_or_below(e, name, bytes_of(names_others_prefix(&e->names))) &&
	       !is_at_or_below(e, name, bytes_of(names_shared_prefix(&e->names)));
}

static const char *exported_name(struct exporting *e, struct bytes name)
{
	(void)names_cut_domain(&e->names, &name);
	if (bytes_equal(name, e->top))
		return "";
	return export_file_name(&e->files, &e->arena, e->names.alt ? name : bytes_from(name, e->top.n + 1),
	                        e->names.sep);
}

static void note_subscribed(struct exporting *e, struct bytes name)
{
	if (is_exported(e, name))
		buffer_addf(&e->subscriptions, "%s\n", bytes_equal(name, e->top) ? "INBOX" : exported_name(e, name));
	else
		(void)printf("left out: the subscription to %.*s\n", BYTES_FMT(name));
}

static void note_exported_name(void *arg, const struct imap_value *word)
{
	struct exporting *e = arg;
	const struct bytes name = imap_value_text(imap_value_after(word, 3));

	if (imap_value_is(word, "LSUB"))
		note_subscribed(e, name);
	else if (imap_value_is(word, "LIST") && is_exported(e, name) && imap_admin_is_selectable(word->next))
		buffer_add_bytes32(&e->mailboxes, name);
}

static void note_exported_script(void *arg, const struct imap_value *word)
{
	struct exporting *e = arg;
	const struct imap_value *text = imap_value_after(word, 2);

	if (imap_value_is(word, "XSCRIPT") && text != NULL)
		export_script(&e->files, word->next->text, text->text, imap_value_is(text->next, "ACTIVE"));
}

/* Send FORM (imap_admin_ask()), unless the export has failed. */
static void ask_for_export(struct exporting *e, struct imap_client *k, const char *form, struct bytes argument,
                           imap_values_fn *fn)
{
	if (export_is_ok(&e->files))
		(void)imap_admin_ask(k, form, &argument, fn, e, &e->files.why);
}

static void export_mailboxes(struct exporting *e, struct imap_client *k, const char *pattern)
{
	struct bytes name;
	struct cursor c;

	ask_for_export(e, k, "LIST \"\" ?", bytes_of(pattern), note_exported_name);
	if (export_is_ok(&e->files) && e->mailboxes.n == 0)
		(void)fault_set(&e->files.why, FAULT_CLIENT, "there is no mailbox %.*s", BYTES_FMT(e->top));
	c = cursor_of(buffer_bytes(&e->mailboxes));
	while (export_is_ok(&e->files) && cursor_bytes32(&c, UINT32_MAX, &name))
		export_fetch(&e->files, k, name, exported_name(e, name));
}

struct user_export {
	struct exporting *e;
	const struct tree_home *home;
	struct imap_client *client; /* in the user's name */
	struct account_export account;
};

static void note_omitted_kind(struct exporting *e, enum user_data kind)
{
	buffer_addf(&e->omitted, "%s%s", e->omitted.n > 0 ? "; " : "", user_data_row(kind).name);
}

static void export_kind(struct user_export *x, enum user_data kind)
{
	struct exporting *e = x->e;
	const struct bytes collections = buffer_bytes(&x->home->collections);

	switch (kind) {
	case USER_MAIL:
		export_mailboxes(e, x->client, "*");
		break;
	case USER_CALENDARS:
	case USER_ADDRESS_BOOKS:
		if (collections.n > 0 && !export_collections(&x->account, kind == USER_CALENDARS) &&
		    kind == USER_CALENDARS)
			(void)printf("%.*s", BYTES_FMT(collections));
		break;
	case USER_SCRIPTS:
		ask_for_export(e, x->home->asker, "XSCRIPTS ?", buffer_bytes(&x->home->name), note_exported_script);
		break;
	case USER_SUBSCRIPTIONS:
		ask_for_export(e, x->client, "LSUB \"\" *", BYTES_NONE, note_exported_name);
		export_subscriptions(&e->files, buffer_bytes(&e->subscriptions));
		break;
	case USER_RULES:
		export_rules(&x->account);
		break;
	case USER_ALIASES:
		export_aliases(&x->account);
		break;
	case USER_IDENTITIES:
		export_identities(&x->account);
		break;
	case USER_SHARING:
	case USER_METADATA:
	case USER_READERS:
	case USER_KEPT_MAIL:
	case USER_QUOTA:
	case USER_SERVER_ENTRIES:
	case USER_GROUPS:
	case USER_DEPUTIES:
	case USER_SEND_AS:
	case USER_PASSWORDS:
	case USER_FEEDS:
	case USER_PUSH:
	case USER_WAITING_MAIL:
	case USER_SHARE_NOTICES:
	case USER_SIEVE_MEMORY:
	case USER_URL_KEYS:
	case USER_RIGHTS:
	case USER_FOLLOWERS:
	case USER_PRIVATE_STATE:
		note_omitted_kind(e, kind);
		break;
	}
}

/* The mail comes last, because the other connections would be idle for too long meanwhile. */
static void export_user(struct exporting *e, const struct tree_home *home, const char *user)
{
	struct user_export x = { e, home, NULL, { &e->files, e->names.config, user, NULL, 0 } };

	if (export_is_ok(&e->files))
		x.client = imap_admin_open_as(e->names.config, home->at, user, &e->names, &e->files.why);
	if (x.client == NULL)
		return;
	x.account.account = json_object();
	e->top = BYTES_LIT("INBOX");
	for (enum user_data kind = 0; kind < USER_DATA_KINDS && export_is_ok(&e->files); kind++) {
		if (kind != USER_MAIL)
			export_kind(&x, kind);
	}
	export_account_file(&x.account);
	export_kind(&x, USER_MAIL);
	e->refused_collections = x.account.refused;
	json_decref(x.account.account);
	imap_client_free(&x.client);
}

static void export_shared(struct exporting *e, const struct tree_home *home)
{
	static const enum user_data omitted[] = { USER_SHARING, USER_METADATA, USER_READERS, USER_KEPT_MAIL,
		                                  USER_QUOTA };

	for (size_t i = 0; i < sizeof(omitted) / sizeof(omitted[0]); i++)
		note_omitted_kind(e, omitted[i]);
	(void)printf("%.*s", BYTES_FMT(buffer_bytes(&home->collections)));
	e->top = buffer_bytes(&home->name);
	e->names.virt = user_names_have_domains(e->names.config);
	e->names.default_domain = config_string(e->names.config, "defaultdomain");
	e->domain = names_cut_domain(&e->names, &e->top);
	export_mailboxes(e, home->asker, arena_printf(&e->arena, "%.*s*", BYTES_FMT(e->top)));
}

static void export_tree(struct exporting *e, const struct args *a)
{
	struct tree_home home = { 0 };
	struct buffer root = { 0 };

	if (tree_home_root(a->config, a->operands[0], args_has(a, "--shared"), &root, &e->files.why) &&
	    tree_home_open(&home, a->config, buffer_bytes(&root), &e->files.why)) {
		e->names.sep = home.separator;
		export_begin(&e->files);
		(void)printf("%.*s", BYTES_FMT(buffer_bytes(&home.not_mail)));
		if (args_has(a, "--shared"))
			export_shared(e, &home);
		else
			export_user(e, &home, a->operands[0]);
		export_end(&e->files);
	}
	tree_home_close(&home);
	buffer_fini(&root);
}

static int run_export(const struct args *a)
{
	const bool is_mbox = args_has(a, "--mbox");
	const char *dir = args_text(a, is_mbox ? "--mbox" : "--maildir");
	struct exporting e = { .files = { .dir = dir, .is_mbox = is_mbox }, .names = { .config = a->config } };

	(void)signal(SIGXFSZ, SIG_IGN); /* so that it is reported as a full disk is */
	export_tree(&e, a);
	buffer_fini(&e.mailboxes);
	buffer_fini(&e.subscriptions);
	arena_fini(&e.arena);
	if (export_is_ok(&e.files)) {
		(void)printf("%" PRIu64 " messages in %" PRIu64 " folders are in %s\n", e.files.messages,
		             e.files.folders, dir);
		(void)printf("%s cannot store: %.*s\n", is_mbox ? "mbox" : "Maildir",
		             BYTES_FMT(buffer_bytes(&e.omitted)));
	}
	buffer_fini(&e.omitted);
	if (export_is_ok(&e.files) && e.refused_collections > 0)
		(void)fault_set(&e.files.why, FAULT_OPERATOR,
		                "the export lacks the calendars or address books named above, but has everything else");
	return export_is_ok(&e.files) ? 0 : command_failed(&e.files.why);
}

static bool check_export(const struct args *a, struct fault *why)
{
	return args_has(a, "--maildir") || args_has(a, "--mbox") ||
	       fault_set(why, FAULT_CLIENT, "--maildir or --mbox is required");
}

/* clang-format off */
const struct cli_command roost_export = {
	.name = "export",
	.summary = "Write a user's mail to Maildir or mbox files",
	.operands = "NAME",
	.usage = "[--shared] NAME (--maildir DIR | --mbox DIR) [-C FILE | --murder DIR]",
	.description = "Writes the folders, messages, flags, Sieve scripts, calendars, contacts, out-of-office reply, "
	               "forwarding, aliases and JMAP identities of the user NAME, who can keep working "
	               "meanwhile. DIR must be new or empty. It contains a file `INCOMPLETE` until everything is on "
	               "disk. `roost import` can read the result.",
	.example = "roost export fred --maildir /srv/out/fred",
	.manual = "migration.md reference/import.md",
	.options = OPTIONS(
		{ .name = "--maildir", .value = "DIR", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Write Maildir++ to DIR." },
		{ .name = "--mbox", .value = "DIR", .excludes = "--maildir", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Write one mboxrd file per folder to DIR." },
		{ .name = "--shared", .help = "NAME is a shared folder, not a user." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_READS_PRIVATE,
	.check = check_export,
	.run_with_status = run_export,
};
/* clang-format on */
