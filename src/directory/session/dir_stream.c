/* dir_stream.c - LIST and UPDATE: a list goes out in pieces as the follower reads it, each piece from a fresh snapshot
 * after the last name sent; what changes meanwhile is held and follows the list. A change that the list has passed is
 * among the held ones, one that it has not yet reached is sent twice, which changes nothing.
 *
 * A follower that does not read costs mupdate_max_pending bytes of changes at most, besides what of the list is on its
 * way, and all together mupdate_max_pending_all; then it is disconnected; nobody waits for it.
 * XUPDATE (dir_resume.c) uses only the list, and takes its changes from the history. */
#include <stdlib.h>

#include "alloc.h"
#include "location.h"
#include "dir_resume.h"
#include "log.h"
#include "mailbox_type.h"
#include "server_index.h"

/* What of a list may be on its way: a piece after one that was just below the high-water mark, its last record long. */
#define LIST_PENDING_MAX (CONN_OUTPUT_HIGH + 4 * DIR_PIECE_BYTES)

void dir_write_record(struct buffer *to, struct bytes tag, struct bytes name, const struct record *record)
{
	buffer_add(to, tag);
	buffer_add_str(to, record->state == RECORD_ACTIVE ? " MAILBOX" : " RESERVE");
	mupdate_add_string(to, name);
	mupdate_add_string(to, record->location);
	if (record->state == RECORD_ACTIVE)
		mupdate_add_string(to, record->acl);
	buffer_add_str(to, "\r\n");
}

static void write_delete(struct buffer *to, struct bytes tag, struct bytes name)
{
	buffer_add(to, tag);
	buffer_add_str(to, " DELETE");
	mupdate_add_string(to, name);
	buffer_add_str(to, "\r\n");
}

/* A frontend that does not know types would list a calendar for its owner, but it ignores a reserved name. */
void dir_write_update(const struct dir_session *s, struct buffer *to, struct bytes name, struct record record)
{
	if (record.state == RECORD_NONE) {
		write_delete(to, bytes_of(s->list.tag), name);
		return;
	}
	if (s->lacks_types && !mailbox_is_mail(record.acl))
		record.state = RECORD_RESERVED;
	dir_write_record(to, bytes_of(s->list.tag), name, &record);
}

/* RFC 3656 sections 4.6 and 4.9: a prefix of the location. The server's part matches whatever its case. */
static bool matches(struct bytes location, const char *filter)
{
	struct bytes want = bytes_of(filter);
	size_t mark = bytes_find(want, '!');

	return bytes_starts_nocase(location, bytes_sub(want, 0, mark)) &&
	       (mark == want.n ||
	        (location.n >= mark && bytes_starts(bytes_from(location, mark), bytes_from(want, mark))));
}

static bool is_wanted(const struct dir_session *s, struct bytes location)
{
	if (s->list.filter_count == 0)
		return true;
	for (size_t i = 0; i < s->list.filter_count; i++) {
		if (matches(location, s->list.filters[i]))
			return true;
	}
	return false;
}

/* The server that has all records of the list; empty: there may be several. */
static struct bytes only_server(const struct dir_session *s)
{
	const struct bytes filter = s->list.filter_count == 1 ? bytes_of(s->list.filters[0]) : BYTES_NONE;

	return bytes_find(filter, '!') < filter.n ? location_of(filter).server : BYTES_NONE;
}

static void list_over(struct dir_session *s)
{
	struct bytes tag = bytes_of(s->list.tag);

	if (s->list.kind == LIST_UPDATE) {
		dir_answer(s, tag, "OK", "streaming starts");
		conn_write_buffer(s->conn, &s->list.held);
	} else {
		dir_answer(s, tag, "OK", "list complete");
		for (size_t i = 0; i < s->list.filter_count; i++)
			free(s->list.filters[i]);
		s->list.filter_count = 0;
	}
	s->list.kind = LIST_NONE;
	buffer_fini(&s->list.at);
	buffer_fini(&s->list.prefix);
	if (s->resume.is_used)
		dir_resume_send(s);
	dir_session_resume(s);
}

/* By its id, since the session may end meanwhile. */
struct next_turn {
	struct directory *dir;
	uint64_t session;
};

static void resume_list(void *arg)
{
	struct next_turn *turn = arg;
	struct dir_session *s = dir_session_find(turn->dir, turn->session);

	free(turn);
	if (s == NULL)
		return;
	s->list.is_posted = false;
	dir_list_go_on(s);
}

void dir_list_post(struct dir_session *s)
{
	struct next_turn *turn;

	if (s->list.is_posted)
		return;
	turn = must_alloc(sizeof(*turn));
	*turn = (struct next_turn){ s->dir, s->id };
	s->list.is_posted = true;
	loop_post(s->dir->loop, resume_list, turn);
}

void dir_list_fail(struct dir_session *s, const struct fault *why)
{
	log_event(LOG_ERROR, "directory.read.failed", LOG_FAULT(why));
	conn_abort(s->conn);
}

void dir_list_go_on(struct dir_session *s)
{
	bool has_more = true;

	if (s->list.is_posted || s->list.kind == LIST_WAITING)
		return;
	if (s->list.kind == LIST_CHANGES) {
		dir_resume_send(s);
		return;
	}
	for (size_t pieces = 0; has_more && pieces < DIR_TURN_PIECES && conn_pending(s->conn) < CONN_OUTPUT_HIGH;
	     pieces++) {
		struct buffer out = { 0 };
		struct record_cursor c;
		struct bytes name;
		struct record record;
		struct fault why;
		struct kv_txn *t = kv_read(s->dir->kv, &why);
		bool is_last = false, is_whole;

		if (t == NULL) {
			dir_list_fail(s, &why);
			return;
		}
		record_cursor_open(t, buffer_bytes(&s->list.at), s->list.is_started, &c);
		for (size_t i = 0; !is_last; i++) {
			has_more = record_cursor_get(&c, &name, &record) &&
			           bytes_starts(name, buffer_bytes(&s->list.prefix));
			if (!has_more)
				break;
			if (record.state != RECORD_NONE && is_wanted(s, record.location))
				dir_write_update(s, &out, name, record);
			is_last = i + 1 == DIR_PIECE_RECORDS || out.n >= DIR_PIECE_BYTES;
			if (is_last) {
				buffer_clear(&s->list.at);
				buffer_add(&s->list.at, name);
				s->list.is_started = true;
			}
			server_index_next(&c, only_server(s));
		}
		is_whole = record_cursor_close(&c);
		kv_end(&t);
		if (!is_whole) {
			(void)fault_set(&why, FAULT_OPERATOR, "the records cannot be read: see the line before");
			dir_list_fail(s, &why);
			buffer_fini(&out);
			return;
		}
		conn_write_buffer(s->conn, &out);
	}
	if (!has_more)
		list_over(s);
	else if (conn_pending(s->conn) < CONN_OUTPUT_HIGH)
		dir_list_post(s);
}

static void set_tag(struct dir_session *s, struct bytes tag)
{
	free(s->list.tag);
	s->list.tag = bytes_to_str(tag);
}

void dir_stream_begin(struct dir_session *s, struct bytes tag, struct list *followers)
{
	set_tag(s, tag);
	s->is_streaming = true;
	list_push(followers, &s->follower);
	(void)atomic_fetch_add(&s->dir->follower_count, 1);
}

void dir_list_begin(struct dir_session *s, enum list_kind kind, const struct mupdate_line *line)
{
	s->list.kind = kind;
	s->list.is_started = false;
	if (kind == LIST_PREFIX) {
		buffer_add(&s->list.prefix, line->args[0]);
		buffer_add(&s->list.at, bytes_sub(line->args[0], 0, RECORD_NAME_MAX));
	}
	for (size_t i = 0; kind != LIST_PREFIX && i < line->count; i++)
		s->list.filters[s->list.filter_count++] = bytes_to_str(line->args[i]);
	if (kind == LIST_UPDATE)
		dir_stream_begin(s, line->tag, &s->dir->followers);
	else
		set_tag(s, line->tag);
	dir_list_go_on(s);
}

static size_t pending(const struct dir_session *s)
{
	return conn_pending(s->conn) + s->list.held.n;
}

static void drop(struct dir_session *s)
{
	log_event(LOG_WARNING, "directory.follower.dropped", LOG_U64("conn", s->id),
	          LOG_STR("peer", conn_peer(s->conn)), LOG_U64("pending", pending(s)));
	list_remove(&s->follower);
	conn_abort(s->conn);
}

/* Many that do not read may each be below their own limit: those for whom most waits go until the rest is below MAX. */
static void drop_biggest(struct directory *d, size_t total, size_t max)
{
	while (total > max) {
		struct dir_session *biggest = NULL;

		LIST_EACH(m, &d->followers)
		{
			struct dir_session *s = LIST_OBJECT(m, struct dir_session, follower);

			if (biggest == NULL || pending(s) > pending(biggest))
				biggest = s;
		}
		if (biggest == NULL || pending(biggest) == 0)
			return;
		total -= pending(biggest);
		drop(biggest);
	}
}

void dir_broadcast(struct directory *d, const struct dir_change *c)
{
	size_t max = (size_t)config_number(d->config, "mupdate_max_pending"), total = 0;

	LIST_EACH(m, &d->followers)
	{
		struct dir_session *s = LIST_OBJECT(m, struct dir_session, follower);
		struct bytes tag = bytes_of(s->list.tag);
		bool wants_after = c->after.state != RECORD_NONE && is_wanted(s, c->after.location);
		bool wants_before = c->before.state != RECORD_NONE && is_wanted(s, c->before.location);

		buffer_clear(&d->line);
		if (wants_after)
			dir_write_update(s, &d->line, c->name, c->after);
		else if (wants_before)
			write_delete(&d->line, tag, c->name);
		else
			continue;
		if (s->list.kind != LIST_NONE)
			buffer_add(&s->list.held, buffer_bytes(&d->line));
		else
			conn_write(s->conn, buffer_bytes(&d->line));
		if (pending(s) > max + LIST_PENDING_MAX)
			drop(s);
		else
			total += pending(s);
	}
	drop_biggest(d, total, (size_t)config_number(d->config, "mupdate_max_pending_all"));
}
