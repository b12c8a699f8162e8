/* dir_digests.c - each answer is a page of bounded work. The session's next command, which may ask for a term, does not
 * wait behind a long list. */
#include "dir_digests.h"

#include "location.h"
#include "server_index.h"

#define PAGE_RANGES 256
#define PAGE_RECORDS 1024 /* that are looked at, on any server */
#define PAGE_BYTES (64 * 1024)

/* Ends T and frees DATA. */
static void answer_page(struct dir_session *s, struct bytes tag, struct kv_txn *t, bool ok, struct buffer *data)
{
	if (ok)
		dir_answer_data(s, tag, buffer_bytes(data));
	else
		dir_answer(s, tag, "NO", "the directory cannot be read now");
	kv_end(&t);
	buffer_fini(data);
}

void dir_digests_send(struct dir_session *s, const struct mupdate_line *line)
{
	struct digest_range all = { 0 };
	struct buffer ranges = { 0 };
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	bool ok = t != NULL;

	dir_awaited_reporting(s, line->args[0]);
	/* While the index is being built there are no ranges, and the master asks for the rows. */
	if (ok && server_index_is_complete(t)) {
		if (line->count == 2)
			ok = server_index_write_ranges(t, line->args[0], line->args[1], PAGE_RANGES, &ranges);
		else if ((ok = server_index_digest(t, line->args[0], &all.digest)))
			digest_range_write(&ranges, &all);
	}
	answer_page(s, line->tag, t, ok, &ranges);
}

/* Sets NEXT to the name at which the next page begins, if there is one. */
static bool write_rows(struct kv_txn *t, const struct mupdate_line *line, struct buffer *to, struct buffer *next)
{
	const struct bytes server = line->args[0], end = line->args[2];
	struct record_cursor c;
	struct record record;
	struct bytes name;

	record_cursor_open(t, line->args[1], false, &c);
	for (size_t n = 0; record_cursor_get(&c, &name, &record) && (end.n == 0 || bytes_compare(name, end) < 0); n++) {
		if (n == PAGE_RECORDS || to->n >= PAGE_BYTES) {
			buffer_add(next, name);
			break;
		}
		if (record.state != RECORD_NONE && location_same_server(location_of(record.location).server, server))
			dir_write_record(to, line->tag, name, &record);
		server_index_next(&c, server);
	}
	return record_cursor_close(&c);
}

void dir_digests_send_rows(struct dir_session *s, const struct mupdate_line *line)
{
	struct buffer rows = { 0 }, next = { 0 };
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	const bool ok = t != NULL && write_rows(t, line, &rows, &next);

	if (ok)
		conn_write(s->conn, buffer_bytes(&rows));
	buffer_fini(&rows);
	answer_page(s, line->tag, t, ok, &next);
}
