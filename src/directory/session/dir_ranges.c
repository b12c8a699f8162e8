/* dir_ranges.c - each answer is one page from one snapshot. Its OK has the key at which the next page begins. */
#include "dir_ranges.h"

#include "grant_index.h"
#include "list_index.h"
#include "location.h"
#include "server_index.h"

#define PAGE_MAX_RECORDS 1000
#define PAGE_MAX_BYTES (256u << 10)

struct page {
	struct kv_txn *txn;
	struct bytes tag, to;
	struct bytes prefix, subject; /* of XPAGE */
	bool is_damaged;
	uint64_t room;               /* for records */
	struct buffer lines, groups; /* the groups each follow a TAB */
	struct buffer next;
};

typedef bool page_fn(struct page *p, struct bytes from);

/* False: the page ends before KEY. */
static bool page_admits(struct page *p, struct bytes key)
{
	if (!bytes_starts(key, p->prefix))
		return false;
	if (p->room > 0 && p->lines.n + p->groups.n < PAGE_MAX_BYTES &&
	    (p->to.n == 0 || bytes_compare(key, p->to) < 0)) {
		p->room--;
		return true;
	}
	buffer_add(&p->next, key);
	return false;
}

static void page_add(struct page *p, struct bytes name, const struct record *record)
{
	if (record->state != RECORD_NONE)
		dir_write_record(&p->lines, p->tag, name, record);
}

static bool read_names(struct page *p, struct bytes from)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;

	for (record_cursor_open(p->txn, from, false, &c); record_cursor_get(&c, &name, &record) && page_admits(p, name);
	     record_cursor_next(&c))
		page_add(p, name, &record);
	return record_cursor_close(&c);
}

static bool read_grants(struct page *p, struct bytes from)
{
	struct bytes key, value;
	struct kv_cursor *c = grant_index_seek(p->txn, from, &key, &value);
	bool ok = true;

	for (bool has = c != NULL; ok && has && page_admits(p, key); has = kv_next(c, &key, &value)) {
		struct record record;

		ok = record_get(p->txn, grants_key_name(key), &record) == KV_OK;
		if (ok)
			page_add(p, grants_key_name(key), &record);
	}
	kv_cursor_end(&c);
	return ok;
}

static bool page_add_group(void *arg, struct bytes group)
{
	struct page *p = arg;

	if (!page_admits(p, group))
		return false;
	buffer_add_u8(&p->groups, '\t');
	buffer_add(&p->groups, group);
	return true;
}

static bool read_groups(struct page *p, struct bytes from)
{
	grant_index_each_group(p->txn, from, page_add_group, p);
	return true;
}

static bool read_of_server(struct page *p, struct bytes from)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;

	for (record_cursor_open(p->txn, from, false, &c); record_cursor_get(&c, &name, &record);
	     server_index_next(&c, p->subject)) {
		if (!location_same_server(location_of(record.location).server, p->subject))
			continue;
		if (!page_admits(p, name))
			break;
		page_add(p, name, &record);
	}
	return record_cursor_close(&c);
}

static bool page_add_named(void *arg, struct bytes name)
{
	struct page *p = arg;
	struct record record;

	if (!page_admits(p, name))
		return false;
	p->is_damaged = record_get(p->txn, name, &record) != KV_OK;
	if (!p->is_damaged)
		page_add(p, name, &record);
	return !p->is_damaged;
}

static bool read_shared(struct page *p, struct bytes from)
{
	list_index_each_shared(p->txn, from, page_add_named, p);
	return !p->is_damaged;
}

static bool read_misplaced(struct page *p, struct bytes from)
{
	list_index_each_misplaced(p->txn, from, page_add_named, p);
	return !p->is_damaged;
}

static bool read_naming_group(struct page *p, struct bytes from)
{
	list_index_each_naming(p->txn, p->subject, from, page_add_named, p);
	return !p->is_damaged;
}

static bool read_locations(struct page *p, struct bytes from)
{
	list_index_write_locations(p->txn, &p->next);
	return true;
}

static void send_page(struct dir_session *s, struct page *p)
{
	buffer_add(&p->next, buffer_bytes(&p->groups));
	conn_write(s->conn, buffer_bytes(&p->lines));
	dir_answer_data(s, p->tag, buffer_bytes(&p->next));
}

static void answer_range(struct dir_session *s, const struct mupdate_line *line, page_fn *read)
{
	const bool has_choice = line->count > 4;
	const struct bytes from = line->count > 0 ? bytes_sub(line->args[0], 0, KV_KEY_MAX) : BYTES_NONE;
	struct page p = { .tag = line->tag,
		          .to = line->count > 1 && !has_choice ? line->args[1] : BYTES_NONE,
		          .prefix = has_choice ? line->args[1] : BYTES_NONE,
		          .subject = has_choice ? line->args[4] : BYTES_NONE,
		          .room = PAGE_MAX_RECORDS };

	if (line->count > 2 && (!bytes_to_u64(line->args[2], PAGE_MAX_RECORDS, &p.room) || p.room == 0)) {
		dir_answer(s, line->tag, "BAD", "the number of records must be from 1 to 1000");
		return;
	}
	p.txn = kv_read(s->dir->kv, NULL);
	if (p.txn != NULL && read != read_names && !server_index_is_complete(p.txn))
		dir_answer(s, line->tag, "NO", "the index is still being built");
	else if (p.txn == NULL || !read(&p, from) || kv_has_failed(p.txn))
		dir_answer(s, line->tag, "NO", "the directory cannot be read now");
	else
		send_page(s, &p);
	kv_end(&p.txn);
	buffer_fini(&p.lines);
	buffer_fini(&p.groups);
	buffer_fini(&p.next);
}

void dir_range_of_names(struct dir_session *s, const struct mupdate_line *line)
{
	answer_range(s, line, read_names);
}

void dir_range_of_grants(struct dir_session *s, const struct mupdate_line *line)
{
	answer_range(s, line, read_grants);
}

void dir_range_of_groups(struct dir_session *s, const struct mupdate_line *line)
{
	answer_range(s, line, read_groups);
}

void dir_range_of_choice(struct dir_session *s, const struct mupdate_line *line)
{
	static const struct {
		const char *name;
		page_fn *read;
	} choices[] = {
		{ "all", read_names },          { "server", read_of_server },    { "shared", read_shared },
		{ "group", read_naming_group }, { "misplaced", read_misplaced },
	};

	for (size_t i = 0; i < sizeof(choices) / sizeof(choices[0]); i++) {
		if (bytes_equal_str(line->args[3], choices[i].name)) {
			answer_range(s, line, choices[i].read);
			return;
		}
	}
	dir_answer(s, line->tag, "BAD", "the choice must be all, server, shared, group or misplaced");
}

void dir_range_of_locations(struct dir_session *s, const struct mupdate_line *line)
{
	answer_range(s, line, read_locations);
}
