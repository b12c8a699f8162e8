/* FETCH, UID FETCH (RFC 3501 sections 6.4.5 and 7.4.2).
 *
 * If a body is asked for without PEEK, \Seen is set first, for all messages at once, and committed; then the answers go
 * out in pieces as fast as the client takes them (fetch_answer.c). With an archive, \Seen is set for one batch at a
 * time, and only for the messages that could be fetched from there.
 *
 * A message whose bytes are damaged waits until they are repaired from another member; where they cannot be it is left
 * out, the others are answered, and the command ends with NO. If a message becomes unreadable after a part of it has
 * been sent, the connection ends, because a literal cannot be taken back. */
#include "answer.h"
#include "selected.h"
#include "dispatch.h"
#include "fetch_answer.h"
#include "flag_events.h"
#include "imap_flags.h"
#include "limit.h"

#define FETCH_TURN 500 /* messages in one turn of the loop */
#define FETCH_MENDS 3  /* messages that could not be repaired before one command tries no more */
#define FETCH_MAX_WASTED_MS 2000
#define FETCH_SEEN_BATCH_BYTES (8u << 20)
#define FETCH_MIN_DOWNLOAD 16 /* messages */

struct fetching {
	uint32_t *index;
	size_t count, at;
	struct message_pass pass;
	struct fetch_wanted wanted;
	struct fetch_answer answer;
	bool is_broken; /* a message could not be read */
	lsn_t tried;    /* the body that was last given to be repaired */
	unsigned not_repaired;
	struct fault why;

	size_t sendable; /* the messages before this one need no more \Seen */
	size_t checked;  /* the next batch ends here so far */
	uint64_t checked_bytes;
	uint32_t *unseen; /* its messages that get \Seen, as in INDEX */
	size_t unseen_count;
	bool *is_unavailable; /* for its messages, by their offsets in INDEX modulo FETCH_TURN */
};

static enum cmd_step go_on(struct session *s, struct command *cmd);
static enum cmd_step prepare_seen_batch(struct session *s, struct command *cmd, struct store_view *v);

bool fetch_sets_seen(const struct imap_command *c)
{
	for (size_t i = 0; i < c->item_count; i++) {
		const enum fetch_type type = c->items[i].type;

		if (!c->items[i].is_peek && (type == FETCH_SECTION || type == FETCH_RFC822 ||
		                             type == FETCH_RFC822_TEXT || type == FETCH_BINARY))
			return true;
	}
	return false;
}

static unsigned parts_of_item(enum fetch_type type)
{
	switch (type) {
	case FETCH_UID:
	case FETCH_FLAGS:
	case FETCH_INTERNALDATE:
	case FETCH_SIZE:
	case FETCH_MODSEQ:
	case FETCH_SAVEDATE:
		return 0;
	case FETCH_ANNOTATION:
	case FETCH_EMAILID:
	case FETCH_THREADID:
		return PREFETCH_SUMMARIES | PREFETCH_ATTRIBUTES;
	default:
		return PREFETCH_SUMMARIES;
	}
}

static unsigned fetch_parts(const struct imap_command *c)
{
	unsigned parts = 0;

	for (size_t i = 0; i < c->item_count; i++)
		parts |= parts_of_item(c->items[i].type);
	return parts;
}

/* client_told_fn: once more, whatever came of it. */
static void repaired(struct client *c, bool is_repaired, void *arg)
{
	struct session *s = (struct session *)c;
	struct fetching *f = arg;

	if (c == NULL)
		return;
	f->not_repaired += !is_repaired;
	session_resume(s, go_on(s, s->cmd));
}

/* The command ends with its first error. */
static void remember_fetch_error(struct fetching *f)
{
	if (!f->is_broken)
		f->why = f->answer.why;
	f->is_broken = true;
}

/* The present message could not be read, as RESULT says. False: it has to be repaired first. */
static bool skip_unreadable(struct command *cmd, enum body_result result)
{
	struct fetching *f = cmd->state;

	if (result == BODY_DAMAGED && f->tried != f->answer.msg.body && f->not_repaired < FETCH_MENDS) {
		f->tried = f->answer.msg.body;
		return false;
	}
	fetch_answer_drop(&f->answer);
	if (result == BODY_GONE)
		cmd->missed++;
	else
		remember_fetch_error(f);
	return true;
}

/* Write one turn's responses. False: a message has to be repaired. */
static bool write_responses(struct session *s, struct command *cmd, struct store_view *v)
{
	struct fetching *f = cmd->state;
	struct fetch_answer *o = &f->answer;
	struct message_reader reader = { .view = v, .mailbox = s->selected->id };
	struct mailbox m;
	const bool has_mailbox = selected_mailbox(s->selected, v, &m, NULL) == STORE_OK;
	bool needs_repair = false;

	o->v = v;
	for (size_t done = 0; f->at < f->sendable && s->state == SESSION_SELECTED; f->at++, done++) {
		enum body_result result;

		if (o->phase == FETCH_IDLE) {
			if (!has_mailbox)
				f->at = f->count; /* it was deleted: the end tells */
			if (!has_mailbox || done >= FETCH_TURN || f->at >= f->pass.ready || fetch_answer_has_to_wait(o))
				break;
			if (f->is_unavailable != NULL && f->is_unavailable[f->at % FETCH_TURN])
				continue; /* it has not got \Seen, so it must not be sent */
			if (selected_needs_flags(s->selected, &m)) {
				fetch_answer_flush(o);
				selected_write_flags(s, v, &m);
			}
			if (!message_reader_get(&reader, s->selected->uids[f->index[f->at]], &o->msg)) {
				cmd->missed++;
				continue;
			}
			fetch_answer_begin(o, &m, f->index[f->at] + 1);
		}
		result = fetch_answer_continue(o);
		needs_repair = result != BODY_OK && result != BODY_PENDING && !skip_unreadable(cmd, result);
		if (o->phase != FETCH_IDLE)
			break;
	}
	fetch_answer_flush(o);
	message_reader_end(&reader);
	return !needs_repair;
}

static enum cmd_step go_on(struct session *s, struct command *cmd)
{
	struct fetching *f = cmd->state;
	struct store_view *v;
	bool needs_repair;

	cmd->resume = go_on;
	if (s->state != SESSION_SELECTED || (v = session_view(s, cmd)) == NULL) {
		fetch_answer_drop(&f->answer);
		return CMD_DONE;
	}
	f->pass.uids = s->selected->uids;
	if (prefetcher_wait_for_pass(&s->prefetcher, v, &f->pass, f->at)) {
		store_view_close(&v);
		return CMD_WANT_BODY;
	}
	if (f->at == f->sendable && f->at < f->count) {
		const enum cmd_step step = prepare_seen_batch(s, cmd, v);

		if (step != CMD_DONE) {
			store_view_close(&v);
			return step;
		}
	}
	needs_repair = !write_responses(s, cmd, v);
	store_view_close(&v);
	if (needs_repair) {
		client_repair(&s->client, f->tried, repaired, f);
		return CMD_WANT_COMMIT;
	}
	if (body_read_is_pending(&f->answer.reader))
		return CMD_WANT_BODY;
	if (f->at < f->count && s->state == SESSION_SELECTED)
		return fetch_answer_has_to_wait(&f->answer) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	if (f->is_broken)
		return answer_fault(s, cmd, &f->why);
	if (cmd->missed > 0 && cmd->missed == f->count && !cmd->c.is_uid)
		return answer_expunged(cmd);
	if (f->answer.lacks_part) /* RFC 5257 section 3.2.1 */
		return answer_bad(cmd, "a message has no such part");
	return f->answer.has_unknown_encoding
	               ? answer_no(cmd, "UNKNOWN-CTE", "a part has an encoding that is not known")
	               : answer_ok(cmd, "done");
}

static void reverse_positions(uint32_t *positions, size_t count)
{
	for (size_t i = 0; i < count / 2; i++) {
		const uint32_t swap = positions[i];

		positions[i] = positions[count - 1 - i];
		positions[count - 1 - i] = swap;
	}
}

/* Whether the command names all messages, or most of a long range. */
static bool is_mailbox_download(const struct session *s, const struct fetching *f)
{
	if (f->count < FETCH_MIN_DOWNLOAD)
		return f->count > 1 && f->count == s->selected->count;
	return f->index[f->count - 1] - f->index[0] < 2 * f->count;
}

/* Where a limit was hit the highest UIDs go first, so that a client that loses the connection goes on below (RFC 9738
 * section 3.1). */
static enum cmd_step begin(struct session *s, struct command *cmd)
{
	struct fetching *f = cmd->state;

	if (cmd->limited_uid != 0)
		reverse_positions(f->index, f->count);
	else if (is_mailbox_download(s, f))
		f->answer.access = BODY_DOWNLOAD;
	f->sendable = f->unseen != NULL ? 0 : f->count;
	f->pass = (struct message_pass){
		.mailbox = s->selected->id, .positions = f->index, .count = f->count, .parts = fetch_parts(&cmd->c)
	};
	return go_on(s, cmd);
}

static void set_seen(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;
	struct fetching *f = cmd->state;
	const struct intent_answer *a = r->answer;
	const enum mail_code code = r->error.code;
	struct bytes copy;

	if (code == MAIL_NOT_MASTER || code == MAIL_OUTCOME_UNKNOWN || code == MAIL_STORE_FAILED) {
		session_resume(s, answer_error(s, cmd, &r->error));
		return;
	}
	flag_events_log(s, r);
	if (code == MAIL_OK && a->uid_count > 0) { /* a full disk does not keep anybody from reading */
		copy = arena_copy(&cmd->arena, bytes_make(a->uids, a->uid_count * sizeof(*a->uids)));
		f->wanted.seen = (const void *)copy.p;
		f->wanted.seen_count = a->uid_count;
		cmd->told = f->wanted.seen;
		cmd->told_count = f->wanted.seen_count;
		cmd->told_modseq = a->modseq;
	}
	session_resume(s, f->unseen != NULL ? go_on(s, cmd) : begin(s, cmd));
}

/* UNSEEN ascends. */
static void store_seen(struct session *s, struct command *cmd, const uint32_t *unseen, size_t count)
{
	const struct message_set set = selected_set(s->selected, unseen, count, &cmd->arena);

	mail_store(&s->user, &set, &(struct flag_change){ .how = INTENT_FLAGS_ADD, .flags = IMAP_FLAG_SEEN }, set_seen);
}

/* Add the next message to the batch. False: its read is pending. */
static bool check_unseen(struct session *s, struct fetching *f)
{
	struct fetch_answer *o = &f->answer;
	const uint32_t position = f->index[f->checked];
	enum body_result result = BODY_OK;

	if (store_view_message(o->v, s->selected->id, s->selected->uids[position], &o->msg, &o->why) == STORE_OK) {
		if ((o->msg.flags & IMAP_FLAG_SEEN) == 0) {
			result = fetch_answer_preload(o);
			if (result == BODY_PENDING)
				return false;
			if (result == BODY_OK)
				f->unseen[f->unseen_count++] = position;
			else
				remember_fetch_error(f);
		}
		f->checked_bytes += o->msg.size;
	}
	f->is_unavailable[f->checked++ % FETCH_TURN] = result != BODY_OK;
	return true;
}

/* DONE: the batch can be sent immediately. */
static enum cmd_step prepare_seen_batch(struct session *s, struct command *cmd, struct store_view *v)
{
	struct fetching *f = cmd->state;
	size_t count;

	f->answer.v = v;
	f->answer.work = 0;
	while (f->checked < f->pass.ready && f->checked - f->at < FETCH_TURN &&
	       f->checked_bytes < FETCH_SEEN_BATCH_BYTES) {
		if (f->answer.work > loop_slice_ns())
			return CMD_WANT_TURN;
		if (!check_unseen(s, f))
			return CMD_WANT_BODY;
	}
	count = f->unseen_count;
	f->sendable = f->checked;
	f->checked_bytes = f->unseen_count = 0;
	if (count == 0)
		return CMD_DONE;
	if (cmd->limited_uid != 0)
		reverse_positions(f->unseen, count);
	store_seen(s, cmd, f->unseen, count);
	return CMD_WANT_COMMIT;
}

/* Set \Seen on the messages that lack it. False: there is none. */
static bool submit_seen(struct session *s, struct command *cmd)
{
	struct fetching *f = cmd->state;
	struct store_view *v = mail_view(&s->user, NULL);
	struct message msg;
	uint32_t *unseen;
	size_t n = 0;

	if (v == NULL)
		return false;
	unseen = arena_array(&cmd->arena, f->count, sizeof(*unseen));
	for (size_t i = 0; i < f->count; i++) {
		if (store_view_message(v, s->selected->id, s->selected->uids[f->index[i]], &msg, NULL) == STORE_OK &&
		    (msg.flags & IMAP_FLAG_SEEN) == 0)
			unseen[n++] = f->index[i];
	}
	store_view_close(&v);
	if (n == 0)
		return false;
	store_seen(s, cmd, unseen, n);
	return true;
}

/* CHANGEDSINCE (RFC 7162 section 3.1.4.1): of the messages named those that changed since; VANISHED: tell which of the
 * UIDs named are gone since. */
static bool keep_changed(struct session *s, struct command *cmd, const struct seqset *named)
{
	struct fetching *f = cmd->state;
	struct selected_changes changes;
	size_t n = 0, at = 0;

	if (!selected_changes(s, cmd, cmd->c.modseq, cmd->c.wants_vanished ? named : NULL, &changes))
		return false;
	selected_write_vanished_earlier(s, changes.gone, changes.gone_count);
	for (size_t i = 0; i < f->count; i++) {
		while (at < changes.count && changes.index[at] < f->index[i])
			at++;
		if (at < changes.count && changes.index[at] == f->index[i])
			f->index[n++] = f->index[i];
	}
	f->count = n;
	return true;
}

/* PARTIAL (RFC 9394 section 3.3): of the messages named those at these places. */
static void keep_partial(struct command *cmd)
{
	struct fetching *f = cmd->state;
	int64_t n = (int64_t)f->count, from = cmd->c.partial_from, to = cmd->c.partial_to;
	int64_t first = from < 0 ? n + to : from - 1, last = from < 0 ? n + from : to - 1;

	first = first < 0 ? 0 : first > n ? n : first;
	last = last >= n ? n - 1 : last;
	f->index += first;
	f->count = last < first ? 0 : (size_t)(last - first + 1);
}

static void free_answer(void *answer)
{
	fetch_answer_fini(answer);
}

enum cmd_step cmd_fetch(struct session *s, struct command *cmd)
{
	struct fetching *f = arena_zalloc(&cmd->arena, sizeof(*f));
	struct seqset named = cmd->c.set;

	cmd->state = f;
	f->answer.s = s;
	f->answer.reader = session_body_reader(s);
	f->answer.reader.max_wasted_ms = FETCH_MAX_WASTED_MS;
	f->answer.wanted = &f->wanted;
	arena_on_free(&cmd->arena, free_answer, &f->answer);
	/* "*" is the last message to the one, the last UID that ever was to what is gone. */
	named.ranges = arena_array(&cmd->arena, named.count, sizeof(*named.ranges));
	for (size_t i = 0; i < named.count; i++)
		named.ranges[i] = cmd->c.set.ranges[i];
	seqset_resolve(&named, s->selected->last_uid);
	if (cmd->c.wants_vanished && (s->features & IMAP_F_QRESYNC) == 0)
		return answer_bad(cmd, "VANISHED needs ENABLE QRESYNC");
	if (!session_messages(s, cmd, &f->index, &f->count))
		return CMD_DONE;
	f->wanted.uid = cmd->c.is_uid && (s->features & IMAP_F_UIDONLY) == 0; /* RFC 9586: the UID stands in front */
	f->wanted.modseq = cmd->c.has_modseq;
	fetch_answer_want(&f->wanted, cmd->c.items, cmd->c.item_count);
	if (cmd->c.has_partial) {
		int64_t span = cmd->c.partial_to - cmd->c.partial_from;

		if (s->backend->limits->message_limit > 0 &&
		    (uint64_t)(span < 0 ? -span : span) >= s->backend->limits->message_limit)
			return limit_refuse(s, cmd);
		keep_partial(cmd);
	}
	if (cmd->c.has_modseq && !keep_changed(s, cmd, &named))
		return CMD_DONE;
	limit_cut(s, cmd, &f->index, &f->count);
	if (fetch_sets_seen(&cmd->c) && f->count > 0 && !s->selected->is_readonly &&
	    (access_flags(s->selected->rights) & IMAP_FLAG_SEEN) != 0) {
		if (body_partition_has_archive(&s->backend->mail, s->selected->id)) {
			f->unseen = arena_array(&cmd->arena, FETCH_TURN, sizeof(*f->unseen));
			f->is_unavailable = arena_array(&cmd->arena, FETCH_TURN, sizeof(*f->is_unavailable));
		} else if (submit_seen(s, cmd)) {
			return CMD_WANT_COMMIT;
		}
	}
	return begin(s, cmd);
}
