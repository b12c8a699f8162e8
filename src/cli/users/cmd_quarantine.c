/* cmd_quarantine.c - `roost quarantine list|release|delete`. Each master is asked with XQUARANTINE. */
#include "cmd_quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "change.h"
#include "command.h"
#include "domain_limits.h"
#include "masters.h"
#include "names.h"
#include "option_words.h"
#include "registry_remote.h"
#include "standby_list.h"

struct listed_copy {
	struct listed_copy *next;
	const struct cluster_node *master;
	struct bytes words, root;
};

struct quarantine_run {
	const struct args *args;
	struct masters masters;
	const struct cluster_node *asked;
	struct listed_copy *copies, **end;
	struct buffer unanswered; /* the names of servers */
	struct fault *why;

	/* Of a release. */
	const struct listed_copy *copy;
	const char *user;
};

static struct bytes word_of(const struct listed_copy *copy, const char *name)
{
	return option_words_find(copy->words, name);
}

static uint64_t number_of(const struct listed_copy *copy, const char *name)
{
	uint64_t number;

	return bytes_to_u64(word_of(copy, name), INT64_MAX, &number) ? number : 0;
}

static void note_copy(void *arg, struct bytes response)
{
	struct quarantine_run *r = arg;
	const struct bytes hex = option_words_find(response, "root");
	uint8_t *root = arena_alloc(&r->masters.arena, hex.n / 2 + 1);
	struct listed_copy *copy;

	if (!bytes_starts(response, BYTES_LIT("* XQUARANTINE ")) || !bytes_read_hex(hex, root, hex.n / 2))
		return;
	copy = arena_alloc(&r->masters.arena, sizeof(*copy));
	*copy = (struct listed_copy){ NULL, r->asked, arena_copy(&r->masters.arena, response),
		                      bytes_make(root, hex.n / 2) };
	*r->end = copy;
	r->end = &copy->next;
}

/* A server of an earlier release does not know the command, and has no quarantine. */
static bool ask_for_copies(struct quarantine_run *r)
{
	struct imap_client *master = masters_client(&r->masters, bytes_of(r->asked->server), r->why);

	return master != NULL && (imap_client_run(master, BYTES_LIT("XQUARANTINE \"LIST\""), note_copy, r, r->why) ||
	                          imap_client_is_too_old(r->why));
}

static bool read_copies(struct quarantine_run *r, const struct config *config)
{
	r->end = &r->copies;
	if (!masters_open(&r->masters, config, r->why))
		return false;
	for (size_t i = 0; i < r->masters.cluster.server_count; i++) {
		const struct cluster_server *server = &r->masters.cluster.servers[i];

		r->asked = standby_master(&r->masters.cluster, bytes_of(server->name));
		if (r->asked != NULL && r->asked->at.at[SERVICE_SYNC][0] == '\0') /* Cyrus */
			continue;
		if (r->asked == NULL || !ask_for_copies(r))
			buffer_addf(&r->unanswered, "%s%s", r->unanswered.n > 0 ? ", " : "", server->name);
	}
	return true;
}

static bool check_all_answered(struct quarantine_run *r)
{
	return r->unanswered.n == 0 ||
	       fault_set(r->why, FAULT_TRANSIENT, "the quarantine of %.*s cannot be read; see roost status",
	                 BYTES_FMT(buffer_bytes(&r->unanswered)));
}

/* Frees R, and returns OK. */
static bool finish(struct quarantine_run *r, bool ok)
{
	buffer_fini(&r->unanswered);
	masters_close(&r->masters);
	return ok;
}

/* A copy keeps the name that its owner had at the time. */
static bool is_copy_of_user(const struct listed_copy *copy, struct bytes account, struct bytes inbox)
{
	const struct bytes owner = word_of(copy, "account");

	return owner.n > 0 && account.n > 0 ? bytes_equal(owner, account) : names_is_in_tree(copy->root, inbox);
}

bool quarantine_check_no_copies(const struct config *config, struct bytes account, struct bytes inbox,
                                struct fault *why)
{
	struct quarantine_run r = { .why = why };
	struct buffer commands = { 0 };
	bool ok = read_copies(&r, config);

	for (const struct listed_copy *c = r.copies; c != NULL; c = c->next) {
		if (is_copy_of_user(c, account, inbox))
			buffer_addf(&commands, "`roost quarantine delete %.*s` (on %s), ", BYTES_FMT(word_of(c, "id")),
			            c->master->server);
	}
	if (commands.n > 0)
		ok = fault_set(why, FAULT_CLIENT,
		               "the user is deleted, but mail remains in quarantine: run %.*sand repeat this command",
		               BYTES_FMT(buffer_bytes(&commands)));
	ok = ok && check_all_answered(&r);
	buffer_fini(&commands);
	return finish(&r, ok);
}

static bool run_quarantine_list(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "id", .heading = "ID", .width = -12 },
		{ .key = "mailbox", .heading = "MAILBOX", .width = -24 },
		{ .key = "server", .heading = "SERVER", .width = -12 },
		{ .key = "partition" },
		{ .key = "account" },
		{ .key = "reason", .heading = "REASON", .width = -9 },
		{ .key = "mailboxes", .heading = "FOLDERS", .width = 7 },
		{ .key = "messages", .heading = "MESSAGES", .width = 8 },
		{ .key = "bytes" },
		{ .key = "since", .heading = "SINCE", .has_gap = true },
		{ 0 },
	};
	struct quarantine_run r = { .args = a, .why = why };

	if (!read_copies(&r, a->config))
		return finish(&r, false);
	printer_list(a->out, "copies", columns);
	printer_headings(a->out);
	for (const struct listed_copy *c = r.copies; c != NULL; c = c->next) {
		PRINTER_ROW(a->out, cell_text(word_of(c, "id")), cell_text(c->root), cell_str(c->master->server),
		            cell_text(word_of(c, "partition")), cell_text(word_of(c, "account")),
		            cell_text(word_of(c, "reason")), cell_number(number_of(c, "mailboxes")),
		            cell_number(number_of(c, "messages")), cell_number(number_of(c, "bytes")),
		            cell_time((int64_t)number_of(c, "time")));
	}
	return finish(&r, check_all_answered(&r));
}

static bool find_copy(struct quarantine_run *r)
{
	if (!read_copies(r, r->args->config))
		return false;
	for (r->copy = r->copies; r->copy != NULL; r->copy = r->copy->next) {
		if (bytes_equal_nocase_str(word_of(r->copy, "id"), r->args->operands[0]))
			return true;
	}
	return check_all_answered(r) &&
	       fault_set(r->why, FAULT_CLIENT, "there is no such copy; roost quarantine list shows their ids");
}

/* USER is NULL for a deletion. */
static bool end_copy(struct quarantine_run *r, const char *how, const char *user)
{
	const struct bytes words[] = { bytes_of(how), word_of(r->copy, "id"), bytes_of(user) };
	const bool ok = masters_run(&r->masters, bytes_of(r->copy->master->server), "XQUARANTINE", words,
	                            user != NULL ? 3 : 2, NULL, NULL, r->why);

	if (ok) {
		printer_field(r->args->out, "id", cell_text(word_of(r->copy, "id")));
		printer_field(r->args->out, "server", cell_str(r->copy->master->server));
	}
	return ok;
}

static bool run_quarantine_delete(const struct args *a, struct fault *why)
{
	struct quarantine_run r = { .args = a, .why = why };
	const bool ok = find_copy(&r) && end_copy(&r, "DELETE", NULL);

	if (ok)
		printer_text(a->out, "deleted the copy %.*s\n", BYTES_FMT(word_of(r.copy, "id")));
	return finish(&r, ok);
}

/* ---- releasing ---- */

static bool find_receiver(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quarantine_run *r = arg;
	struct account account;

	if (!registry_remote_account(t, r->args->config, args_text(r->args, "--user"), &account, why))
		return false;
	r->user = arena_str(&r->masters.arena, bytes_of(account.name));
	return account.state == ACCOUNT_ACTIVE || fault_set(why, FAULT_CLIENT, "%s has no INBOX", r->user);
}

static bool release_to_folder(struct quarantine_run *r)
{
	if (!registry_remote_once(r->args->config, find_receiver, r, r->why) || !end_copy(r, "FOLDER", r->user))
		return false;
	printer_field(r->args->out, "user", cell_str(r->user));
	printer_field(r->args->out, "folder",
	              cell_str(arena_printf(&r->masters.arena, "Recovered-%.*s", BYTES_FMT(word_of(r->copy, "id")))));
	printer_text(r->args->out, "released into the folder Recovered-%.*s of %s, on %s\n",
	             BYTES_FMT(word_of(r->copy, "id")), r->user, r->copy->master->server);
	return true;
}

static bool check_is_missing(struct quarantine_run *r, const struct account *account, struct fault *why)
{
	const struct names names = names_of(r->args->config, BYTES_NONE, true);
	const struct bytes inbox = names_inbox_in(r->args->arena, &names, bytes_of(account->name));
	struct cluster_record found;

	if (r->masters.cluster.awaited != NULL && r->masters.cluster.awaited[0] != '\0')
		return fault_set(why, FAULT_TRANSIENT, "%s has not reported its mailboxes yet",
		                 r->masters.cluster.awaited);
	return cluster_look_up(r->args->config, inbox, &found, why) &&
	       (!found.is_active ||
	        fault_set(why, FAULT_CLIENT, "%s has an INBOX; use --user to release the copy into a folder",
	                  account->name));
}

/* The server of the copy becomes the home first, so that the INBOX is not taken for a new user's. */
static bool prepare_account(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quarantine_run *r = arg;
	const bool has_inbox = names_is_user_root(r->copy->root) && number_of(r->copy, "has_root") != 0;
	struct account account;

	if (!account_by_id(t, word_of(r->copy, "account"), &account) ||
	    (!has_inbox && account.state == ACCOUNT_DELETED))
		return fault_set(why, FAULT_CLIENT, "the copy has no owner; use --user to release it into a folder");
	r->user = arena_str(&r->masters.arena, bytes_of(account.name));
	/* The directory may lack the INBOX of a user who is being renamed. */
	if (registry_get(t, BUSY_RECORDS, bytes_of(r->user)) != NULL)
		return fault_set(why, FAULT_CLIENT, "%s is being renamed, moved or deleted; see roost user jobs",
		                 r->user);
	if (!has_inbox)
		return true;
	if (account.state == ACCOUNT_DELETED && !account_check_name_free(t, r->args->config, bytes_of(r->user), why))
		return fault_set(why, FAULT_CLIENT,
		                 "the owner's name is taken; use --user to release the copy into a folder");
	if (account.state == ACCOUNT_DELETED && !domain_check_room(t, DOMAIN_USERS, bytes_of(r->user), why))
		return false;
	if (!check_is_missing(r, &account, why))
		return false;
	account_set_state(t, &account, ACCOUNT_ACTIVE);
	account_set_home(t, &account, bytes_of(r->copy->master->server), word_of(r->copy, "partition"));
	return true;
}

static bool release_to_owner(struct quarantine_run *r)
{
	size_t offset;
	const bool is_shared = names_owner_level(r->copy->root, &offset).n == 0;

	r->user = "";
	if ((!is_shared && !registry_remote_once(r->args->config, prepare_account, r, r->why)) ||
	    !end_copy(r, "RESTORE", r->user))
		return false;
	printer_field(r->args->out, "user", cell_str(is_shared ? NULL : r->user));
	printer_text(r->args->out, "released as %s%s, on %s\n",
	             is_shared ? "a shared folder without rights" : "the mail of ", r->user, r->copy->master->server);
	return true;
}

static bool run_quarantine_release(const struct args *a, struct fault *why)
{
	struct quarantine_run r = { .args = a, .why = why };

	return finish(&r,
	              find_copy(&r) && (args_text(a, "--user") != NULL ? release_to_folder(&r) : release_to_owner(&r)));
}

/* clang-format off */
const struct cli_command roost_quarantine = {
	.name = "quarantine",
	.summary = "Manage old copies of mailboxes",
	.description = "After a restore, a server may have mailboxes of users who have since been deleted or moved. It "
	               "keeps them in quarantine, where clients do not see them, until you release or delete them.",
	.example = "roost quarantine list",
	.manual = "disaster.md",
};

const struct cli_command roost_quarantine_list = {
	.name = "quarantine list",
	.summary = "List the quarantined copies",
	.description = "Lists the copies of all servers. If a server cannot be asked, it lists the others and fails.",
	.example = "roost quarantine list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_quarantine_list,
};

const struct cli_command roost_quarantine_release = {
	.name = "quarantine release",
	.summary = "Give a quarantined copy to a user",
	.operands = "ID",
	.description = "Makes the copy its owner's mail again, which is refused if the owner has an INBOX. A deleted "
	               "owner is brought back. Nothing is overwritten, and other users get no rights in the mailboxes.",
	.example = "roost quarantine release 5c1e07a9b3d2 --user fred",
	.options = OPTIONS(
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Put the copy into a new folder `Recovered-ID` of this user instead." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_quarantine_release,
};

const struct cli_command roost_quarantine_delete = {
	.name = "quarantine delete",
	.summary = "Delete a quarantined copy permanently",
	.operands = "ID",
	.description = "Deletes the mailboxes of the copy, and starts to erase them from the disks of the server's "
	               "members. The user's current mail is not affected.",
	.example = "roost quarantine delete 5c1e07a9b3d2",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_quarantine_delete,
};
/* clang-format on */
