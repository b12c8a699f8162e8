/* XKEPT, by which `roost undelete` and the commands that move users reach deleted mailboxes and expunged messages.
 * Names are internal. See docs/internals/formats.md, "Kept mail". */
#include <inttypes.h>

#include "account_stamp.h"
#include "answer.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "intent_batch.h"
#include "kept_fetch.h"
#include "kept_offers.h"
#include "log.h"
#include "mime_headline.h"
#include "parcel_stream.h"
#include "placement.h"
#include "server_addresses.h"
#include "undelete.h"

#define KEPT_PAGE 1000  /* rows in one response */
#define MAX_REMOVED 100 /* mailboxes in one command */

/* The arguments that follow the subcommand. */
enum { ARG_NAME = 1, ARG_SECOND, ARG_THIRD, ARG_FOURTH };

static void write_kept_mailbox(struct buffer *to, struct store_view *v, const char *partition, const struct mailbox *m)
{
	struct account_stamp stamp;

	(void)account_stamp_read(v, m->id, &stamp);
	buffer_add_str(to, "* XKEPT ");
	imap_write_string(to, m->name, false);
	buffer_add_u8(to, ' ');
	imap_write_string(to, bytes_of(partition), false);
	buffer_addf(to, " %u %u ", m->uidvalidity, m->exists);
	imap_write_string(to, bytes_of(stamp.id), false);
	buffer_add_u8(to, ' ');
	imap_write_string(to, former_owner_of(v, m->id, m->name), false);
	buffer_add_str(to, "\r\n");
}

/* Returns how many rows it has added. */
static size_t list_partition(struct store_view *v, struct bytes prefix, struct bytes after, size_t max,
                             const char *name, struct buffer *to, bool *has_failed)
{
	struct view_names it;
	struct bytes found;
	struct mailbox m;
	mailbox_id_t id;
	size_t count = 0;

	store_view_names_from(v, prefix, after, &it);
	while (count < max && !*has_failed && view_names_next(&it, &found, &id)) {
		if (bytes_equal(found, after) || !names_is_deleted(found, NULL, NULL) || names_is_stale(found, NULL))
			continue;
		*has_failed = store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK;
		if (!*has_failed)
			write_kept_mailbox(to, v, name, &m);
		count++;
	}
	view_names_end(&it);
	*has_failed = *has_failed || it.result != STORE_OK;
	return count;
}

/* LIST prefix partition name: the next page after that row, or the first one. */
static enum cmd_step list_kept_mailboxes(struct session *s, struct command *cmd)
{
	const struct store_set *stores = s->backend->stores;
	const struct bytes *words = cmd->c.words;
	const size_t first = words[ARG_SECOND].n == 0 ? 0 : store_set_find(stores, words[ARG_SECOND]);
	struct buffer out = { 0 };
	bool has_failed = false;

	if (first == PARTITION_NONE || !bytes_starts(words[ARG_NAME], BYTES_LIT("DELETED.")))
		return answer_bad(cmd, "LIST takes the beginning of deleted names, and a row of its own response");
	for (size_t i = first, count = 0; i < stores->count && count < KEPT_PAGE && !has_failed; i++) {
		struct store_view *v = store_view_open(stores->stores[i], NULL);

		has_failed = v == NULL;
		if (v != NULL)
			count += list_partition(v, words[ARG_NAME], i == first ? words[ARG_THIRD] : BYTES_NONE,
			                        KEPT_PAGE - count, stores->names[i], &out, &has_failed);
		store_view_close(&v);
	}
	session_send(s, &out);
	return has_failed ? answer_store_result(s, cmd, STORE_FAILED) : answer_ok(cmd, "listed");
}

/* Whether NAME has the form "DELETED.root.", which stands for all deleted mailboxes of that tree. */
static bool is_kept_tree(struct bytes name)
{
	return name.n > sizeof("DELETED.") && bytes_starts(name, BYTES_LIT("DELETED.")) && name.p[name.n - 1] == '.';
}

/* The root of the batches for NAME, which is a mailbox or a tree. */
static struct bytes kept_root(struct bytes name)
{
	return bytes_sub(name, 0, name.n - is_kept_tree(name));
}

/* The partition that the command names, else that for a new mailbox of the former name. False: the command has been
 * answered. */
static bool find_kept_partition(struct session *s, struct command *cmd, size_t *partition_r)
{
	const struct bytes partition = cmd->c.words[ARG_SECOND];
	const struct bytes name = cmd->c.words[ARG_NAME];
	struct bytes was;

	if (is_kept_tree(name)) {
		was = bytes_from(kept_root(name), sizeof("DELETED.") - 1);
	} else if (!names_is_deleted(name, &was, NULL)) {
		(void)answer_no(cmd, "CANNOT", "that is not the name of a deleted mailbox");
		return false;
	}
	*partition_r = partition.n > 0 ? store_set_find(s->backend->stores, partition)
	                               : placement_of(s->user.server, was);
	if (*partition_r == PARTITION_NONE)
		(void)answer_no(cmd, "CANNOT", "there is no such partition");
	return *partition_r != PARTITION_NONE;
}

static bool is_still_kept(struct session *s, struct command *cmd)
{
	enum store_result result;
	struct store_view *v;
	struct mailbox m;
	size_t partition;

	/* parcel_source_next() checks the mailboxes of a tree once, at its end. */
	if (is_kept_tree(cmd->c.words[ARG_NAME]))
		return true;
	if (!find_kept_partition(s, cmd, &partition))
		return false;
	v = store_view_open(s->backend->stores->stores[partition], NULL);
	result = v == NULL ? STORE_FAILED : store_view_mailbox(v, cmd->c.words[ARG_NAME], &m, NULL);
	store_view_close(&v);
	if (result != STORE_OK)
		(void)answer_store_result(s, cmd, result);
	return result == STORE_OK;
}

/* Whether all names that begin with PREFIX are those of deleted mailboxes. Quarantined copies must stay here. */
static bool has_only_kept(struct store *store, struct bytes prefix)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct store_view *v = store_view_open(store, NULL);
	bool ok = true;

	if (v == NULL)
		return false;
	store_view_names_from(v, prefix, BYTES_NONE, &it);
	while (ok && view_names_next(&it, &name, &id))
		ok = names_is_deleted(name, NULL, NULL) && !names_is_stale(name, NULL);
	view_names_end(&it);
	store_view_close(&v);
	return ok && it.result == STORE_OK;
}

/* OFFER name server */
static enum cmd_step offer_kept_mailbox(struct session *s, struct command *cmd)
{
	kept_offer(cmd->c.words[ARG_NAME], cmd->c.words[ARG_SECOND]);
	return answer_ok(cmd, "offered");
}

/* READ name partition [level [archive]]: earlier sources refuse the last two, so the target sends them only if it needs
 * to. */
static enum cmd_step read_kept_mailbox(struct session *s, struct command *cmd)
{
	struct parcel_tree tree = { .root = kept_root(cmd->c.words[ARG_NAME]) };
	struct parcel_source *source;
	struct buffer origin = { 0 };
	struct fault why;
	size_t partition;

	if (!s->identity.is_admin &&
	    !kept_may_read(s->backend->cfg, cmd->c.words[ARG_NAME], bytes_of(s->identity.authcid)))
		return answer_no(cmd, "NOPERM",
		                 "restrict_backends is in force, and no command has offered this mailbox");
	if (cmd->c.word_count > ARG_THIRD && !bytes_to_u64(cmd->c.words[ARG_THIRD], UINT32_MAX, &tree.target_level))
		return answer_bad(cmd, "READ takes a mailbox, a partition and a format level");
	if (cmd->c.word_count > ARG_THIRD + 1)
		(void)bytes_to_u64(cmd->c.words[ARG_THIRD + 1], UINT64_MAX, &tree.target_archive);
	if (!find_kept_partition(s, cmd, &partition) ||
	    !parcel_stream_check_target(s, cmd, s->backend->stores->stores[partition], &tree))
		return CMD_DONE;
	if (is_kept_tree(cmd->c.words[ARG_NAME]) &&
	    !has_only_kept(s->backend->stores->stores[partition], cmd->c.words[ARG_NAME]))
		return answer_no(cmd, "CANNOT", "the mailboxes of this tree must be read separately");
	mail_partition_origin(s->user.server, partition, &origin);
	tree.source = buffer_bytes(&origin);
	source = parcel_source_new(&tree, BYTES_NONE, false, &why);
	buffer_fini(&origin);
	if (source == NULL)
		return answer_fault(s, cmd, &why);
	return parcel_stream_start(s, cmd, s->backend->stores->stores[partition], source, is_still_kept);
}

/* For a submission that does not pass client_submit(), because it names its partition. */
static struct submission *new_own_submission(struct session *s, submission_fn *answered)
{
	struct submission *sub = submission_new(&s->client);

	sub->answered = answered;
	sub->request = (struct member_request){
		.intent = &sub->intent, .arena = &sub->arena, .done = submission_answer, .arg = sub
	};
	s->client.waiting++;
	return sub;
}

static void kept_mailbox_fetched(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	const struct kept_fetch *f = sub->state;

	session_resume(s, f->has_failed ? answer_no(s->cmd, "UNAVAILABLE", f->why.what) : answer_ok(s->cmd, "copied"));
}

/* FETCH name partition server partition */
static enum cmd_step fetch_kept_mailbox(struct session *s, struct command *cmd)
{
	struct kept_fetch f = { .backend = s->backend, .done = submission_answer };
	struct submission *sub;

	if (!find_kept_partition(s, cmd, &f.partition))
		return CMD_DONE;
	if (!server_addresses_find(s->backend->server_addresses, arena_str(&cmd->arena, cmd->c.words[ARG_THIRD]),
	                           f.address))
		return answer_no(cmd, "UNAVAILABLE", "that server has no master");
	f.arg = sub = new_own_submission(s, kept_mailbox_fetched);
	f.name = arena_copy(&sub->arena, cmd->c.words[ARG_NAME]);
	f.root = kept_root(f.name);
	f.source = arena_str(&sub->arena, cmd->c.words[ARG_THIRD]);
	f.source_partition = arena_copy(&sub->arena, cmd->c.words[ARG_FOURTH]);
	sub->state = arena_alloc(&sub->arena, sizeof(f));
	*(struct kept_fetch *)sub->state = f;
	kept_fetch_start(sub->state);
	return CMD_WANT_COMMIT;
}

static void kept_mailbox_removed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	if (sub->request.answer.result == STORE_OK && sub->request.answer.is_partial)
		session_resume(s, answer_no(s->cmd, "XAGAIN", "some of its messages are left"));
	else
		session_resume(s, answer_result(s, s->cmd, sub));
}

/* REMOVE name partition */
static enum cmd_step remove_kept_mailbox(struct session *s, struct command *cmd)
{
	struct submission *sub;
	size_t partition;

	if (!find_kept_partition(s, cmd, &partition))
		return CMD_DONE;
	sub = new_own_submission(s, kept_mailbox_removed);
	sub->intent = (struct intent){ .op = INTENT_DELETE,
		                       .delete.name = arena_copy(&sub->arena, cmd->c.words[ARG_NAME]) };
	backend_submit_to(s->backend, partition, &sub->request);
	return CMD_WANT_COMMIT;
}

static void kept_mailboxes_removed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	session_resume(s, answer_store_result(s, s->cmd, sub->request.answer.result));
}

static void finish_removals(void *arg)
{
	struct submission *sub = arg;
	struct intent_batch *batch = sub->state;

	sub->request.answer.result = batch->result;
	intent_batch_fini(batch);
	submission_answer(sub);
}

/* REMOVE name partition name...: in one turn. Large mailboxes may be left with some of their messages. */
static enum cmd_step remove_kept_mailboxes(struct session *s, struct command *cmd)
{
	struct submission *sub;
	size_t partition;

	for (size_t i = ARG_NAME; i < cmd->c.word_count; i++) {
		if (i != ARG_SECOND &&
		    (cmd->c.words[i].n > MAILBOX_NAME_MAX || !names_is_deleted(cmd->c.words[i], NULL, NULL)))
			return answer_no(cmd, "CANNOT", "that is not the name of a deleted mailbox");
	}
	if (!find_kept_partition(s, cmd, &partition))
		return CMD_DONE;
	sub = new_own_submission(s, kept_mailboxes_removed);
	sub->state = arena_zalloc(&sub->arena, sizeof(struct intent_batch));
	for (size_t i = ARG_NAME; i < cmd->c.word_count; i++) {
		if (i != ARG_SECOND)
			intent_batch_add(sub->state, partition, INTENT_DELETE)->delete.name =
				arena_copy(&sub->arena, cmd->c.words[i]);
	}
	intent_batch_submit(sub->state, s->backend, finish_removals, sub);
	return CMD_WANT_COMMIT;
}

static void write_expunged(void *arg, const struct message *m, int64_t expunged_s)
{
	buffer_addf(arg, "* XKEPT %u %u %" PRId64 " %" PRId64 "\r\n", m->uid, m->size, expunged_s, m->internaldate);
}

/* True: the command must wait until the expunged messages of its mailbox with these UIDs are in memory. */
static bool wait_for_expunged(struct session *s, struct command *cmd, struct store_view *v,
                              const struct uid_range *uids, size_t count, unsigned parts)
{
	struct prefetch p = { .view = v };
	struct mailbox m;
	const mailbox_id_t id = prefetch_name(&p, cmd->c.words[ARG_NAME], &m);

	for (size_t i = 0; i < count; i++)
		prefetch_expunged(&p, id, uids[i], parts);
	cmd->resume = cmd_xkept;
	return prefetcher_wait(&s->prefetcher, &p);
}

/* EXPUNGED name uid: the next page, from that UID on. */
static enum cmd_step list_expunged_messages(struct session *s, struct command *cmd)
{
	struct buffer out = { 0 };
	enum store_result result;
	struct store_view *v;
	uint64_t uid;

	if (!bytes_to_u64(cmd->c.words[ARG_SECOND], UINT32_MAX, &uid))
		return answer_bad(cmd, "EXPUNGED takes a mailbox and a UID");
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	if (wait_for_expunged(s, cmd, v, &(struct uid_range){ (uint32_t)uid, UINT32_MAX }, 1, 0)) {
		store_view_close(&v);
		return CMD_WANT_BODY;
	}
	result = undelete_list_view(view_numbered(v, store_view_partition(v, cmd->c.words[ARG_NAME])),
	                            cmd->c.words[ARG_NAME], (uint32_t)uid, KEPT_PAGE, write_expunged, &out);
	store_view_close(&v);
	session_send(s, &out);
	return answer_store_result(s, cmd, result);
}

struct description {
	struct store_view *view; /* of the mailbox's partition */
	uint32_t uid;            /* that is being looked up */
	struct buffer out;
};

/* A message whose summary is damaged gets no line. */
static void write_headline(void *arg, const struct message *m, int64_t expunged_s)
{
	struct description *d = arg;
	struct arena arena = { 0 };
	struct mime_headline h;
	struct bytes summary;
	struct fault why;

	if (m->uid == d->uid && store_view_summary(d->view, m, &summary, &why) == STORE_OK &&
	    mime_headline_read(summary, &arena, &h)) {
		buffer_addf(&d->out, "* XKEPT %u %" PRId64 " ", m->uid, h.sent);
		imap_write_string(&d->out, h.from, false);
		buffer_add_u8(&d->out, ' ');
		imap_write_string(&d->out, h.subject, false);
		buffer_add_str(&d->out, "\r\n");
	}
	arena_fini(&arena);
}

static bool has_few_single_uids(const struct intent_undelete *in)
{
	for (size_t i = 0; i < in->uid_count; i++) {
		if (in->uids[i].first != in->uids[i].last)
			return false;
	}
	return in->uid_count <= UNDELETE_MAX_DESCRIBED;
}

/* DESCRIBE name uids: the date, sender and subject of expunged messages. */
static enum cmd_step describe_expunged(struct session *s, struct command *cmd)
{
	const struct bytes name = cmd->c.words[ARG_NAME];
	enum store_result result = STORE_OK;
	struct intent_undelete in = { 0 };
	struct description d = { 0 };
	struct store_view *v;

	if (!undelete_parse_uids(cmd->c.words[ARG_SECOND], &cmd->arena, &in) || !has_few_single_uids(&in))
		return answer_bad(cmd, "DESCRIBE takes a mailbox and at most 100 UIDs, without ranges");
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	if (wait_for_expunged(s, cmd, v, in.uids, in.uid_count, PREFETCH_SUMMARIES)) {
		store_view_close(&v);
		return CMD_WANT_BODY;
	}
	d.view = view_numbered(v, store_view_partition(v, name));
	for (size_t i = 0; i < in.uid_count && result == STORE_OK; i++) {
		d.uid = in.uids[i].first;
		result = undelete_list_view(d.view, name, d.uid, 1, write_headline, &d);
	}
	store_view_close(&v);
	session_send(s, &d.out);
	return answer_store_result(s, cmd, result);
}

static void messages_undeleted(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	const struct intent_answer *a = &sub->request.answer;

	if (a->result == STORE_OK && a->message_count > 0) {
		log_event(LOG_INFO, "driver.expunged.undeleted", LOG_BYTES("mailbox", sub->intent.undelete.name),
		          LOG_U64("messages", a->message_count), LOG_U64("lsn", a->lsn));
		session_write_str(s, arena_printf(&sub->arena, "* XKEPT %u %u\r\n", a->new_uids[0].first,
		                                  a->new_uids[0].last));
	}
	session_resume(s, answer_result(s, s->cmd, sub));
}

/* UNDELETE name since uids */
static enum cmd_step undelete_expunged(struct session *s, struct command *cmd)
{
	struct intent_undelete in = { 0 };
	struct submission *sub;
	struct store_view *v;
	size_t partition;
	uint64_t since;

	if (!bytes_to_u64(cmd->c.words[ARG_SECOND], INT64_MAX, &since) ||
	    !undelete_parse_uids(cmd->c.words[ARG_THIRD], &cmd->arena, &in))
		return answer_bad(cmd, "UNDELETE takes a mailbox, a time and a set of UIDs");
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	partition = store_view_partition(v, cmd->c.words[ARG_NAME]);
	store_view_close(&v);
	if (partition == PARTITION_NONE)
		return answer_store_result(s, cmd, STORE_NO_MAILBOX);
	sub = new_own_submission(s, messages_undeleted);
	in.name = arena_copy(&sub->arena, cmd->c.words[ARG_NAME]);
	in.since = (int64_t)since;
	(void)undelete_parse_uids(cmd->c.words[ARG_THIRD], &sub->arena, &in); /* the intent may outlive the command */
	sub->intent = (struct intent){ .op = INTENT_UNDELETE, .undelete = in };
	backend_submit_to(s->backend, partition, &sub->request);
	return CMD_WANT_COMMIT;
}

static const struct kept_subcommand {
	const char *name;
	size_t min_arguments, max_arguments;
	enum cmd_step (*run)(struct session *s, struct command *cmd);
} kept_subcommands[] = {
	{ "LIST", 3, 3, list_kept_mailboxes },        { "OFFER", 2, 2, offer_kept_mailbox },
	{ "READ", 2, 4, read_kept_mailbox },          { "FETCH", 4, 4, fetch_kept_mailbox },
	{ "REMOVE", 2, 2, remove_kept_mailbox },      { "REMOVE", 3, 1 + MAX_REMOVED, remove_kept_mailboxes },
	{ "EXPUNGED", 2, 2, list_expunged_messages }, { "UNDELETE", 3, 3, undelete_expunged },
	{ "DESCRIBE", 2, 2, describe_expunged },
};

enum cmd_step cmd_xkept(struct session *s, struct command *cmd)
{
	char address[SERVICE_ADDRESS_MAX + 1];

	if (!s->identity.is_admin &&
	    !(bytes_equal_nocase_str(cmd->c.words[0], "READ") &&
	      server_addresses_find(s->backend->server_addresses, s->identity.authcid, address)))
		return answer_no(cmd, "NOPERM", "only administrators may do that");
	for (size_t i = 0; i < sizeof(kept_subcommands) / sizeof(kept_subcommands[0]); i++) {
		const struct kept_subcommand *sub = &kept_subcommands[i];

		if (!bytes_equal_nocase_str(cmd->c.words[0], sub->name) || cmd->c.word_count <= sub->min_arguments ||
		    cmd->c.word_count > 1 + sub->max_arguments)
			continue;
		if (cmd->c.words[ARG_NAME].n == 0 || cmd->c.words[ARG_NAME].n > MAILBOX_NAME_MAX ||
		    bytes_find(cmd->c.words[ARG_NAME], '\0') < cmd->c.words[ARG_NAME].n)
			return answer_no(cmd, "CANNOT", "no mailbox can have that name");
		return sub->run(s, cmd);
	}
	return answer_bad(cmd, "an unknown subcommand, or the wrong number of arguments");
}
