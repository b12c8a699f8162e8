/* dir_resume.c - a follower is fed from the history, at its own pace: for each name there, it gets the present record.
 * Nothing is queued for it, so a slow one costs no memory. It gets the complete list when the history lacks its place.
 *
 * The present record may be newer than the entry. A position therefore also names the newest state that the follower
 * has seen, and is sent before such records. */
#include "dir_resume.h"

#include "log.h"
#include "record_store.h"

/* A position from another mupdate server may be a moment ahead of this one's copy of etcd. */
#define ETCD_WAIT_MS 20
#define ETCD_WAITS 50

#define FROM_THE_FUTURE "the position is ahead of this directory"

struct piece {
	struct dir_session *session;
	struct kv_txn *txn;
	struct buffer out;
	size_t entries;
	bool is_full, has_failed;
};

static void write_line(const struct dir_session *s, struct buffer *to, const char *word, struct bytes text)
{
	buffer_addf(to, "%s %s", s->list.tag, word);
	mupdate_add_text(to, text);
	buffer_add_str(to, "\r\n");
}

static void send_position(struct dir_session *s, struct history_position position)
{
	struct buffer text = { 0 }, out = { 0 };

	if (position.done.number == s->resume.position.done.number &&
	    position.seen.number == s->resume.position.seen.number)
		return;
	s->resume.position = position;
	history_position_write(&text, position);
	write_line(s, &out, "XPOSITION", buffer_bytes(&text));
	conn_write(s->conn, buffer_bytes(&out));
	buffer_fini(&text);
	buffer_fini(&out);
}

static struct kv_txn *begin_reading(struct dir_session *s)
{
	struct fault why;
	struct kv_txn *t = kv_read(s->dir->kv, &why);

	if (t == NULL)
		dir_list_fail(s, &why);
	return t;
}

/* Ends T. */
static void begin_list(struct dir_session *s, struct kv_txn *t, const char *why)
{
	log_event(LOG_INFO, "directory.follower.listed", LOG_U64("conn", s->id), LOG_STR("peer", conn_peer(s->conn)),
	          LOG_STR("why", why));
	(void)atomic_fetch_add(&s->dir->full_lists, 1);
	s->resume.at = history_end(t);
	s->resume.position = (struct history_position){ 0 };
	s->resume.owes_ok = false;
	kv_end(&t);
	dir_answer(s, bytes_of(s->list.tag), "XLIST", why);
	s->list.kind = LIST_UPDATE;
	s->list.is_started = false;
	dir_list_post(s);
}

static bool add_entry(void *arg, struct history_place place, struct bytes name)
{
	struct piece *p = arg;
	const struct dir_session *s = p->session;
	struct record record;

	/* The writer may have committed changes that the loop has yet to receive. */
	if (name.n > 0 && !s->resume.owes_ok && place.serial > s->dir->history_serial)
		return false;
	p->is_full = p->entries++ == DIR_PIECE_RECORDS || p->out.n >= DIR_PIECE_BYTES;
	if (p->is_full || name.n == 0)
		return !p->is_full;
	p->has_failed = record_get(p->txn, name, &record) != KV_OK;
	if (!p->has_failed)
		dir_write_update(s, &p->out, name, record);
	return !p->has_failed;
}

/* Returns whether there is more to send. The session may have begun a list, or failed, instead. */
static bool send_piece(struct dir_session *s)
{
	struct piece p = { .session = s, .txn = begin_reading(s) };
	struct history_position position = s->resume.position;
	enum history_result result;
	struct fault why;

	if (p.txn == NULL)
		return false;
	result = history_walk(p.txn, &s->resume.at, add_entry, &p);
	if (p.has_failed || kv_has_failed(p.txn)) {
		(void)fault_set(&why, FAULT_OPERATOR, "the records cannot be read: see the line before");
		dir_list_fail(s, &why);
		kv_end(&p.txn);
	} else if (result == HISTORY_GONE) {
		begin_list(s, p.txn, "the follower has fallen behind the history");
	} else {
		position.seen = history_head(p.txn);
		if (p.out.n > 0 && position.done.number != 0)
			send_position(s, position);
		conn_write(s->conn, buffer_bytes(&p.out));
		position.done = history_find(p.txn, s->resume.at.number, NULL);
		send_position(s, position);
		kv_end(&p.txn);
		if (!p.is_full)
			s->list.kind = LIST_NONE;
	}
	buffer_fini(&p.out);
	return s->list.kind == LIST_CHANGES && p.is_full;
}

void dir_resume_send(struct dir_session *s)
{
	const bool was_behind = s->list.kind != LIST_NONE;
	bool has_more = true;

	s->list.kind = LIST_CHANGES;
	for (size_t i = 0; has_more && i < DIR_TURN_PIECES && conn_pending(s->conn) < CONN_OUTPUT_HIGH; i++)
		has_more = send_piece(s);
	if (has_more && conn_pending(s->conn) < CONN_OUTPUT_HIGH)
		dir_list_post(s);
	if (s->list.kind != LIST_NONE)
		return;
	if (s->resume.owes_ok)
		dir_answer(s, bytes_of(s->list.tag), "OK", "streaming starts");
	s->resume.owes_ok = false;
	if (was_behind)
		dir_session_resume(s);
}

static void send_to_all(struct directory *d, bool is_before_job)
{
	LIST_EACH(m, &d->resumers)
	{
		struct dir_session *s = LIST_OBJECT(m, struct dir_session, follower);

		if (s->list.kind == LIST_NONE && !s->is_over)
			dir_resume_send(s);
		/* The OK shows the follower when it has the records that the job has overtaken. */
		if (is_before_job && s->list.kind != LIST_NONE)
			s->resume.owes_ok = true;
	}
}

void dir_resume_send_all(struct directory *d)
{
	send_to_all(d, false);
}

void dir_resume_before_job(struct directory *d)
{
	send_to_all(d, true);
}

/* Why the history cannot continue from MARK; NULL: it can, after *PLACE_R. */
static const char *mark_refusal(struct kv_txn *t, struct history_mark mark, struct history_place *place_r)
{
	const struct history_mark found = history_find(t, mark.number, place_r);

	if (found.number == 0)
		return "the history does not reach back to the position";
	return found.run == mark.run ? NULL : "the position belongs to another history";
}

static void try_position(void *arg)
{
	struct dir_session *s = arg;
	const struct history_position position = s->resume.position;
	struct kv_txn *t = begin_reading(s);
	const char *refusal = FROM_THE_FUTURE;

	if (t == NULL)
		return;
	if (position.seen.number <= history_end(t).number) {
		refusal = mark_refusal(t, position.seen, &s->resume.at);
	} else if (s->dir->etcd != NULL && s->resume.waits++ < ETCD_WAITS) {
		kv_end(&t);
		if (s->resume.wait == NULL)
			s->resume.wait = timer_new(s->dir->loop, try_position, s);
		timer_start(s->resume.wait, ETCD_WAIT_MS, 0);
		return;
	}
	if (refusal == NULL)
		refusal = mark_refusal(t, position.done, &s->resume.at);
	if (refusal != NULL) {
		begin_list(s, t, refusal);
		return;
	}
	kv_end(&t);
	(void)atomic_fetch_add(&s->dir->resumptions, 1);
	s->resume.owes_ok = true;
	dir_resume_send(s);
}

void dir_resume_begin(struct dir_session *s, const struct mupdate_line *line)
{
	struct kv_txn *t;

	dir_stream_begin(s, line->tag, &s->dir->resumers);
	s->resume.is_used = true;
	s->list.kind = LIST_WAITING;
	if (history_position_read(line->args[0], &s->resume.position))
		try_position(s);
	else if ((t = begin_reading(s)) != NULL)
		begin_list(s, t, line->args[0].n == 0 ? "the follower has no position" : "the position is malformed");
}
