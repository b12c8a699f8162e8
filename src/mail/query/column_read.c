/* column_read.c - what of a message goes into a column, and adding it to the column's draft. */
#include "column_fill_private.h"

#include <string.h>

#include "alloc.h"
#include "body_suspect.h"
#include "mime_raw.h"
#include "mime_sort_keys.h"
#include "threads.h"

#define READ_TEXT_MAX 1024 /* bytes of one text: what is longer is compared by its beginning */
#define READ_IDS_MAX 200   /* of one message: the newest references count */

static void *grown(void *p, size_t *cap, size_t need, size_t size)
{
	if (need <= *cap)
		return p;
	*cap = *cap + *cap / 2 > need ? *cap + *cap / 2 : need + 64;
	return must_realloc(p, *cap, size);
}

static void begin_row(struct column_draft *d, uint32_t uid)
{
	struct column *c = d->rows;

	if (c->count == d->cap) {
		d->cap = d->cap == 0 ? 256 : d->cap + d->cap / 2;
		c->uids = must_realloc(c->uids, d->cap, sizeof(*c->uids));
		if (column_has_numbers(c->kind))
			c->numbers = must_realloc(c->numbers, d->cap, sizeof(*c->numbers));
		else
			c->ends = must_realloc(c->ends, d->cap, sizeof(*c->ends));
		if (column_has_marks(c->kind))
			c->marks = must_realloc(c->marks, d->cap, sizeof(*c->marks));
	}
	c->uids[c->count] = uid;
}

static void end_row(struct column_draft *d)
{
	struct column *c = d->rows;

	if (c->ends != NULL)
		c->ends[c->count] = c->kind == COLUMN_IDS ? d->ids_count : d->bytes_count;
	c->count++;
}

static void add_text(struct column_draft *d, struct bytes text)
{
	text = bytes_sub(text, 0, READ_TEXT_MAX);
	d->rows->bytes = grown(d->rows->bytes, &d->bytes_cap, d->bytes_count + text.n, 1);
	if (text.n > 0)
		memcpy(d->rows->bytes + d->bytes_count, text.p, text.n);
	d->bytes_count += text.n;
}

/* RFC 5256 section 3: quotes make no difference. */
static uint64_t hash_of_id(struct bytes id)
{
	struct buffer plain = { 0 };
	uint64_t hash;

	if (bytes_find(id, '"') == id.n)
		return map_hash(id);
	for (size_t i = 0; i < id.n; i++) {
		if (id.p[i] == '"')
			continue;
		i += id.p[i] == '\\' && i + 1 < id.n;
		buffer_add_u8(&plain, id.p[i]);
	}
	hash = map_hash(buffer_bytes(&plain));
	buffer_fini(&plain);
	return hash;
}

static void add_id(struct column_draft *d, struct bytes id)
{
	uint64_t hash = id.n == 0 ? 0 : hash_of_id(id);

	d->rows->ids = grown(d->rows->ids, &d->ids_cap, d->ids_count + 1, sizeof(*d->rows->ids));
	d->rows->ids[d->ids_count++] = id.n > 0 && hash == 0 ? 1 : hash;
}

/* RFC 5957 section 3: the name, else the address. */
static void write_display(const struct envelope_address *a, struct buffer *to)
{
	mime_fold_words(a->name, to);
	if (to->n > 0)
		return;
	mime_fold_words(a->mailbox, to);
	if (a->host.p != NULL && a->mailbox.p != NULL) {
		buffer_add_u8(to, '@');
		mime_fold_words(a->host, to);
	}
}

/* Its Message-ID, then those of References, or else the first of In-Reply-To. */
static void take_ids(struct column_source *m, struct column_draft *d)
{
	struct bytes field = m->envelope.message_id, id, ids[READ_IDS_MAX];
	size_t n = 1;

	if (!threads_next_id(&field, &ids[0]))
		ids[0] = BYTES_NONE;
	field = mime_field(m->has_kept ? m->kept : buffer_bytes(&m->header), "References");
	while (threads_next_id(&field, &id)) {
		if (n == READ_IDS_MAX) {
			for (size_t i = 1; i + 1 < n; i++)
				ids[i] = ids[i + 1];
			n--;
		}
		ids[n++] = id;
	}
	field = m->envelope.in_reply_to;
	if (n == 1 && threads_next_id(&field, &id))
		ids[n++] = id;
	for (size_t i = 0; i < n; i++)
		add_id(d, ids[i]);
}

static void take_date(const struct column_source *m, struct column *c)
{
	const bool is_valid = m->sent != INT64_MIN;

	c->numbers[c->count] = is_valid ? m->sent : m->msg.internaldate;
	c->marks[c->count] = !is_valid;
}

static void take_value(struct column_source *m, struct column_draft *d)
{
	struct column *c = d->rows;
	const struct envelope *e = &m->envelope;

	buffer_clear(&m->text);
	switch (c->kind) {
	case COLUMN_ARRIVAL:
		c->numbers[c->count] = m->msg.internaldate;
		return;
	case COLUMN_SIZE:
		c->numbers[c->count] = m->msg.size;
		return;
	case COLUMN_DATE:
		take_date(m, c);
		return;
	case COLUMN_IDS:
		take_ids(m, d);
		return;
	case COLUMN_SUBJECT:
		c->marks[c->count] = mime_base_subject(mime_raw_by_structure(e->subject, m->blob, &m->arena), &m->text);
		break;
	case COLUMN_FROM:
		mime_fold_words(e->from.mailbox, &m->text);
		break;
	case COLUMN_TO:
		mime_fold_words(e->to.mailbox, &m->text);
		break;
	case COLUMN_CC:
		mime_fold_words(e->cc.mailbox, &m->text);
		break;
	case COLUMN_DISPLAYFROM:
		write_display(&e->from, &m->text);
		break;
	case COLUMN_DISPLAYTO:
		write_display(&e->to, &m->text);
		break;
	case COLUMN_UIDS:
	case COLUMN_OUTLINE:
	case COLUMN_KINDS:
		break;
	}
	add_text(d, buffer_bytes(&m->text));
}

/* How far the ENVELOPE is to be read for the columns in KINDS; false: not at all. */
static bool needs_envelope(unsigned kinds, enum envelope_field *up_to_r)
{
	const unsigned rest = 1u << COLUMN_TO | 1u << COLUMN_CC | 1u << COLUMN_DISPLAYTO | 1u << COLUMN_IDS;
	const unsigned from = 1u << COLUMN_FROM | 1u << COLUMN_DISPLAYFROM;

	*up_to_r = (kinds & rest) != 0                     ? ENVELOPE_IDS
	           : (kinds & from) != 0                   ? ENVELOPE_FROM
	           : (kinds & (1u << COLUMN_SUBJECT)) != 0 ? ENVELOPE_SUBJECT
	                                                   : ENVELOPE_DATE;
	return (kinds & (rest | from | 1u << COLUMN_SUBJECT | 1u << COLUMN_DATE)) != 0;
}

unsigned column_prefetch_parts(unsigned kinds)
{
	enum envelope_field up_to;

	if (!needs_envelope(kinds, &up_to))
		return 0;
	return (kinds & 1u << COLUMN_IDS) != 0 ? PREFETCH_SUMMARIES : PREFETCH_SORT_KEYS;
}

void column_read_source(struct column_source *m, unsigned kinds)
{
	enum envelope_field up_to;
	struct bytes keys;
	int64_t day;

	if (!needs_envelope(kinds, &up_to))
		return;
	if (!m->uses_summaries && store_view_sort_keys(m->view, &m->msg, &keys) &&
	    mime_sort_keys_read(keys, &m->sent, &m->envelope))
		return;
	m->result = body_result_of(store_view_summary(m->view, &m->msg, &m->blob, &m->why));
	m->is_partial = m->result != BODY_OK;
	m->has_kept = mime_blob_header(m->blob, &m->kept, &m->sent);
	if (up_to > ENVELOPE_DATE || !m->has_kept)
		(void)envelope_read(mime_blob_envelope(m->blob), up_to, &m->arena, &m->envelope);
	if (!m->has_kept && !mime_date(m->envelope.date, &m->sent, &day))
		m->sent = INT64_MIN;
}

void column_read_row(struct column_source *m, struct column_draft *d, uint32_t uid)
{
	struct body_scope scope;

	if (!body_enter_message(&scope, m->view, &m->msg)) {
		m->envelope = (struct envelope){ 0 };
		m->kept = BYTES_NONE;
		m->has_kept = true;
	}
	begin_row(d, uid);
	take_value(m, d);
	end_row(d);
	body_leave(&scope);
}
