/* fetch_answer.c - one message's FETCH response. ENVELOPE and structures are the texts kept since the message came.
 *
 * A step writes one item, or reads one piece of a section. A step that fails changes nothing, so it can be repeated. */
#include "fetch_answer.h"

#include <string.h>

#include "annotation.h"
#include "selected.h"
#include "email_id.h"
#include "imap_date.h"
#include "imap_flags.h"
#include "imap_writer.h"

#define FETCH_BATCH 16384              /* short answers are handed over together */
#define FETCH_COLLECT (1u << 20)       /* longer responses are streamed */
#define FETCH_MIN_TURN_WORK (1u << 18) /* beyond it a turn ends with its slice; a byte takes about a nanosecond */
#define FETCH_ITEM_WORK 64
#define UNSOLICITED_WORK_FACTOR 4 /* an unsolicited response may read this multiple of its size limit */
#define FETCH_PREVIEW_READ 65536  /* bytes of a message whose preview is not kept */

/* For the fixed words of every answer: inlined, their length is known and the copy is a store. */
static inline void add_fixed(struct buffer *b, const char *text)
{
	const size_t n = strlen(text);

	memcpy(b->cap - b->n > n ? b->p + b->n : buffer_reserve(b, n), text, n);
	b->n += n;
}

static bool was_set_seen(const struct fetch_wanted *w, uint32_t uid)
{
	size_t low = 0, high = w->seen_count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (w->seen[mid].last < uid)
			low = mid + 1;
		else
			high = mid;
	}
	return low < w->seen_count && w->seen[low].first <= uid;
}

static struct bytes blob_of(struct fetch_answer *o)
{
	if (!o->has_blob) {
		enum store_result result = store_view_structure(o->v, o->msg.body, &o->blob, &o->why);

		o->has_blob = result == STORE_OK;
		if (!o->has_blob) {
			o->blob = BYTES_NONE;
			o->result = result;
		}
	}
	return o->blob;
}

static bool read_body(struct fetch_answer *o, uint64_t off, uint64_t len, struct buffer *to)
{
	o->result = store_view_body(o->v, o->msg.body, off, (size_t)len, to, &o->why);
	o->work += len;
	return o->result == STORE_OK;
}

/* Whether the present response, with MORE bytes added, is too long to be collected. */
static bool outgrows_buffer(const struct fetch_answer *o, uint64_t more)
{
	const uint64_t size = o->line.n - o->start + more;

	if (o->size_max != 0)
		return size > o->size_max;
	return size > FETCH_BATCH &&
	       size > (conn_is_short_of_memory(o->s->client.conn) ? CONN_OUTPUT_LOW : FETCH_COLLECT);
}

static void add_separator(struct fetch_answer *o)
{
	if (o->has_items)
		add_fixed(&o->line, " ");
	o->has_items = true;
}

/* LEN bytes follow. Some phones wait in vain behind a literal of none. */
static void begin_string(struct fetch_answer *o, uint64_t len)
{
	if (len == 0)
		buffer_add_str(&o->line, "\"\"");
	else
		imap_write_literal_head(&o->line, len, false);
}

static void write_label(struct fetch_answer *o, const struct fetch_item *item)
{
	add_separator(o);
	buffer_add(&o->line, item->text);
	if (item->has_partial)
		buffer_addf(&o->line, "<%llu>", (unsigned long long)item->offset);
	buffer_add_u8(&o->line, ' ');
}

/* ITEM as a section; NULL: it is none. */
static const struct fetch_item *as_section(const struct fetch_item *item)
{
	static const struct fetch_item all = { .kind = SECTION_ALL, .text = { (const uint8_t *)"RFC822", 6 } };
	static const struct fetch_item header = { .kind = SECTION_HEADER,
		                                  .text = { (const uint8_t *)"RFC822.HEADER", 13 } };
	static const struct fetch_item text = { .kind = SECTION_TEXT, .text = { (const uint8_t *)"RFC822.TEXT", 11 } };

	switch (item->type) {
	case FETCH_SECTION:
	case FETCH_BINARY:
	case FETCH_BINARY_SIZE:
		return item;
	case FETCH_RFC822:
		return &all;
	case FETCH_RFC822_HEADER:
		return &header;
	case FETCH_RFC822_TEXT:
		return &text;
	default:
		return NULL;
	}
}

static bool is_binary(const struct fetch_item *item)
{
	return item->type == FETCH_BINARY || item->type == FETCH_BINARY_SIZE;
}

/* The stored bytes of the section ITEM, and for BINARY those of the part's header. False: there is no such section. */
static bool find_section(struct fetch_answer *o, const struct fetch_item *item, struct section_range *range_r,
                         struct section_range *header_r)
{
	const struct bytes blob = section_needs_structure(item) ? blob_of(o) : BYTES_NONE;

	o->work += item->part_count > 0 ? blob.n : 0;
	*header_r = (struct section_range){ 0 };
	return section_find(&o->msg, blob, item, range_r) &&
	       (!is_binary(item) || item->part_count == 0 ||
	        mime_blob_section(blob, item->parts, item->part_count, MIME_MIME, &header_r->off, &header_r->len));
}

/* Whether all fields of ITEM are kept beside the message: *fields_r is lent as long as the view. */
static bool has_kept_fields(struct fetch_answer *o, const struct fetch_item *item, struct bytes *fields_r)
{
	int64_t sent;

	if (item->kind != SECTION_FIELDS || item->part_count > 0)
		return false;
	for (size_t i = 0; i < item->field_count; i++) {
		if (!mime_is_kept_field(item->fields[i]))
			return false;
	}
	return mime_blob_header(blob_of(o), fields_r, &sent);
}

static void write_kept_fields(struct fetch_answer *o, const struct fetch_item *item, struct bytes fields)
{
	struct buffer picked = { 0 };
	struct section_range range;

	mime_header_fields(&picked, fields, item->fields, item->field_count, false);
	o->work += fields.n + item->text.n;
	range = section_clamp(item, (struct section_range){ 0, picked.n });
	write_label(o, item);
	begin_string(o, range.len);
	buffer_add(&o->line, bytes_sub(buffer_bytes(&picked), (size_t)range.off, (size_t)range.len));
	buffer_fini(&picked);
}

/* The size of the open section is known: write what precedes its bytes. */
static void announce_section(struct fetch_answer *o, const struct fetch_item *item)
{
	const uint64_t size = item->type == FETCH_BINARY_SIZE ? 0 : o->section.size;

	if (o->size_max != 0 && outgrows_buffer(o, size)) {
		o->section.left = 0;
	} else if (item->type == FETCH_BINARY_SIZE) {
		write_label(o, item);
		buffer_add_u64(&o->line, o->section.size);
		o->section.left = 0;
	} else {
		write_label(o, item);
		if (o->section.has_nul)
			buffer_add_u8(&o->line, '~'); /* literal8 */
		begin_string(o, size);
	}
	o->item_phase = FETCH_COPYING;
}

/* BINARY: the part without its encoding (RFC 3516 section 4). The message as a whole has none. */
static void open_binary(struct fetch_answer *o, const struct fetch_item *item, struct section_range range,
                        struct section_range header_range)
{
	const size_t header_max = o->s->backend->mail.mime_limits.header;
	struct buffer header = { 0 };
	enum mime_encoding encoding;

	if (header_range.len > 0)
		(void)read_body(o, header_range.off, header_range.len < header_max ? header_range.len : header_max,
		                &header);
	encoding = mime_part_encoding(buffer_bytes(&header));
	buffer_fini(&header);
	if (o->result != STORE_OK)
		return;
	if (encoding == MIME_UNKNOWN_ENCODING) {
		o->has_unknown_encoding = true; /* no item: Roundcube takes NIL for an empty part */
		return;
	}
	section_open_decoded(&o->section, o->msg.body, item, range, encoding);
	o->item_phase = FETCH_MEASURING;
}

static void begin_section(struct fetch_answer *o, const struct fetch_item *item)
{
	struct section_range range, header;
	struct bytes fields;

	if (!find_section(o, item, &range, &header)) {
		write_label(o, item);
		buffer_add_str(&o->line, item->type == FETCH_BINARY_SIZE ? "0" : "NIL");
	} else if (is_binary(item)) {
		open_binary(o, item, range, header);
	} else if (has_kept_fields(o, item, &fields)) {
		write_kept_fields(o, item, fields);
	} else if (o->result == STORE_OK) {
		section_open(&o->section, o->msg.body, item, range);
		o->item_phase = FETCH_MEASURING;
		if (o->section.filter == SECTION_AS_STORED)
			announce_section(o, item);
	}
}

static void write_kept(struct fetch_answer *o, const char *label, struct bytes text)
{
	buffer_add_str(&o->line, label);
	if (text.n > 0)
		buffer_add(&o->line, text);
	else
		buffer_add_str(&o->line, "NIL");
}

static void write_flags(struct fetch_answer *o, const struct mailbox *m)
{
	add_fixed(&o->line, "FLAGS ");
	imap_write_flags(&o->line, o->msg.flags, selected_is_recent(o->s->selected, o->msg.uid), o->msg.keywords,
	                 m->keywords, m->keyword_count);
}

static void write_email_id(struct fetch_answer *o)
{
	char id[EMAIL_ID_MAX];

	o->result = email_id_of(o->v, o->msg.body, id, &o->why);
	if (o->result == STORE_OK)
		buffer_addf(&o->line, "EMAILID (%s)", id);
}

/* RFC 8474 section 5.2. Only messages from Cyrus have one. */
static void write_thread_id(struct fetch_answer *o)
{
	char id[EMAIL_ID_MAX];

	o->result = email_thread_id_of(o->v, o->msg.body, id, &o->why);
	if (id[0] == '\0')
		buffer_add_str(&o->line, "THREADID NIL");
	else
		buffer_addf(&o->line, "THREADID (%s)", id);
}

/* RFC 8970. Of a message from before it was kept it is made from the beginning, unless that may wait. */
static void write_preview(struct fetch_answer *o, bool is_lazy)
{
	struct buffer body = { 0 }, made = { 0 };
	struct bytes text;
	bool has = mime_blob_preview(blob_of(o), &text);

	if (!has && !is_lazy && o->result == STORE_OK) {
		has = read_body(o, 0, FETCH_PREVIEW_READ, &body);
		mime_preview(buffer_bytes(&body), &o->s->backend->mail.mime_limits, &made);
		text = buffer_bytes(&made);
	}
	buffer_add_str(&o->line, "PREVIEW ");
	if (!has)
		buffer_add_str(&o->line, "NIL");
	else
		imap_write_string(&o->line, text, false);
	buffer_fini(&body);
	buffer_fini(&made);
}

/* Whether an entry of ITEM, a FETCH_ANNOTATION, is of a part, as "/1.2/comment": then the message's structure is
 * needed. */
static bool names_parts(const struct fetch_item *item)
{
	bool names = false;

	for (size_t i = 0; i < item->field_count; i++)
		names = names || (item->fields[i].n > 1 && ascii_is_digit(item->fields[i].p[1]));
	return names;
}

static void write_item(struct fetch_answer *o, const struct fetch_item *item)
{
	switch (item->type) {
	case FETCH_UID:
	case FETCH_FLAGS:
		break; /* written before the others */
	case FETCH_INTERNALDATE:
		buffer_add_str(&o->line, "INTERNALDATE ");
		imap_datetime_write(&o->line, o->msg.internaldate);
		break;
	case FETCH_MODSEQ:
		break; /* with FLAGS */
	case FETCH_SIZE:
		buffer_add_str(&o->line, "RFC822.SIZE ");
		buffer_add_u64(&o->line, o->msg.size);
		break;
	case FETCH_ENVELOPE:
		write_kept(o, "ENVELOPE ", mime_blob_envelope(blob_of(o)));
		break;
	case FETCH_BODY:
		write_kept(o, "BODY ", mime_blob_body(blob_of(o)));
		break;
	case FETCH_BODYSTRUCTURE:
		write_kept(o, "BODYSTRUCTURE ", mime_blob_bodystructure(blob_of(o)));
		break;
	case FETCH_ANNOTATION:
		if (names_parts(item) && annotation_lacks_part(item, blob_of(o)))
			o->lacks_part = true;
		else
			(void)annotation_write(o->s, o->v, o->s->selected->id, o->msg.uid, item, &o->line);
		o->work += item->field_count * FETCH_BATCH;
		break;
	case FETCH_EMAILID:
		write_email_id(o);
		break;
	case FETCH_THREADID:
		write_thread_id(o);
		break;
	case FETCH_PREVIEW:
		write_preview(o, item->is_lazy);
		break;
	case FETCH_SAVEDATE: /* RFC 8514 section 4.2 */
		buffer_add_str(&o->line, "SAVEDATE ");
		if (o->msg.savedate == 0)
			buffer_add_str(&o->line, "NIL");
		else
			imap_datetime_write(&o->line, o->msg.savedate);
		break;
	case FETCH_SECTION:
	case FETCH_BINARY:
	case FETCH_BINARY_SIZE:
	case FETCH_RFC822:
	case FETCH_RFC822_HEADER:
	case FETCH_RFC822_TEXT:
		break; /* see begin_section() */
	}
}

/* Write the next item, or begin its section. */
static void begin_item(struct fetch_answer *o)
{
	const struct fetch_item *item = &o->wanted->items[o->next_item], *section = as_section(item);
	const size_t before = o->line.n;
	const bool had_items = o->has_items;
	bool is_left_out = false;

	if (section != NULL) {
		begin_section(o, section);
	} else {
		add_separator(o);
		write_item(o, item);
		/* Annotations that are not there have no item. */
		is_left_out = o->line.n == before + had_items;
	}
	o->work += FETCH_ITEM_WORK + (o->line.n - before);
	if (o->result != STORE_OK || is_left_out ||
	    (o->size_max != 0 && o->item_phase == FETCH_NEXT_ITEM && outgrows_buffer(o, 0))) {
		o->line.n = before;
		o->has_items = had_items;
	}
	o->next_item += o->result == STORE_OK;
}

static void measure_section(struct fetch_answer *o)
{
	o->result = section_measure(&o->section, o->v, &o->why);
	if (o->section.is_measured)
		announce_section(o, as_section(&o->wanted->items[o->next_item - 1]));
}

static void copy_section(struct fetch_answer *o)
{
	const uint64_t left = o->section.left;
	const size_t max = o->phase == FETCH_STREAMING ? section_piece_size(o->s->client.conn) : FETCH_COLLECT;

	if (left == 0)
		return;
	/* With room for the end of the response, so that adding it does not move the body. */
	(void)buffer_reserve(&o->line, (size_t)(left < max ? left : max) + FETCH_ITEM_WORK);
	o->result = section_read(&o->section, o->v, max, &o->line, &o->why);
}

/* Extend o->needed so that it covers RANGE. */
static void add_needed(struct fetch_answer *o, struct section_range range)
{
	const uint64_t end = range.off + range.len, needed_end = o->needed.off + o->needed.len;

	if (range.len == 0)
		return;
	if (o->needed.len == 0 || range.off < o->needed.off)
		o->needed.off = range.off;
	o->needed.len = (end > needed_end ? end : needed_end) - o->needed.off;
}

static void add_needed_by(struct fetch_answer *o, const struct fetch_item *item)
{
	const struct fetch_item *section = as_section(item);
	struct section_range range, header;
	struct bytes kept;

	o->work += FETCH_ITEM_WORK;
	if (item->type == FETCH_PREVIEW && !item->is_lazy && !mime_blob_preview(blob_of(o), &kept))
		add_needed(o, (struct section_range){ 0, o->msg.size < FETCH_PREVIEW_READ ? o->msg.size
		                                                                          : FETCH_PREVIEW_READ });
	if (section == NULL || !find_section(o, section, &range, &header) || has_kept_fields(o, section, &kept))
		return;
	add_needed(o, header);
	add_needed(o, is_binary(section) || section->field_count > 0 ? range : section_clamp(section, range));
}

/* The response is too long to be collected. Reading it twice pays only where damage has proved to be permanent. */
static void begin_long_response(struct fetch_answer *o)
{
	if (!atomic_load(&o->s->backend->mail.has_lasting_damage)) {
		o->phase = FETCH_STREAMING;
		return;
	}
	o->phase = FETCH_VERIFYING;
	o->verified_items = o->next_item;
	o->needed = (struct section_range){ 0 };
	if (o->item_phase == FETCH_COPYING && !o->section.is_measured)
		add_needed(o, o->section.source);
}

static void verify_step(struct fetch_answer *o)
{
	if (o->verified_items < o->wanted->count) {
		add_needed_by(o, &o->wanted->items[o->verified_items]);
		o->verified_items += o->result == STORE_OK;
		return;
	}
	if (o->verifier.body == 0)
		section_open_range(&o->verifier, o->msg.body, o->needed);
	o->result = section_measure(&o->verifier, o->v, &o->why);
	o->work += o->verifier.work;
	o->verifier.work = 0;
	if (o->verifier.is_measured) {
		section_close(&o->verifier);
		o->phase = FETCH_STREAMING;
	}
}

static void send_line(struct fetch_answer *o)
{
	session_write_piece(o->s, &o->line, o->phase == FETCH_STREAMING);
	o->start = 0;
}

static void end_response(struct fetch_answer *o)
{
	const bool was_streaming = o->phase == FETCH_STREAMING;

	if (o->has_items)
		add_fixed(&o->line, ")\r\n");
	else
		o->line.n = o->start;
	o->phase = FETCH_IDLE;
	if (was_streaming || o->line.n >= FETCH_BATCH)
		send_line(o);
}

static void section_step(struct fetch_answer *o)
{
	if (o->item_phase == FETCH_MEASURING)
		measure_section(o);
	else
		copy_section(o);
	o->work += o->section.work;
	o->section.work = 0;
	if (o->item_phase == FETCH_COPYING && o->section.left == 0) {
		section_close(&o->section);
		o->item_phase = FETCH_NEXT_ITEM;
	}
}

static bool is_in_head(const struct fetch_item *item)
{
	return item->type == FETCH_UID || item->type == FETCH_FLAGS || item->type == FETCH_MODSEQ;
}

/* Whether no item is left. */
static bool skip_head_items(struct fetch_answer *o)
{
	while (o->next_item < o->wanted->count && is_in_head(&o->wanted->items[o->next_item]))
		o->next_item++;
	return o->next_item == o->wanted->count;
}

/* End the response with the section that has been announced, if there is one. */
static void leave_out_rest(struct fetch_answer *o)
{
	o->next_item = o->wanted->count;
	if (o->item_phase == FETCH_MEASURING) {
		section_close(&o->section);
		o->item_phase = FETCH_NEXT_ITEM;
	}
}

bool fetch_answer_has_to_wait(const struct fetch_answer *o)
{
	if (o->size_max != 0)
		return false;
	/* A response that is being collected does not wait for the client, since its memory is not counted yet. */
	return (o->work >= FETCH_MIN_TURN_WORK && o->work >= loop_slice_ns()) ||
	       ((o->phase == FETCH_IDLE || o->phase == FETCH_STREAMING) && session_is_full(o->s));
}

enum store_result fetch_answer_continue(struct fetch_answer *o)
{
	o->result = STORE_OK;
	while (o->result == STORE_OK) {
		if (o->size_max != 0 && o->work / UNSOLICITED_WORK_FACTOR > o->size_max)
			leave_out_rest(o);
		if (o->item_phase == FETCH_NEXT_ITEM && skip_head_items(o)) {
			end_response(o);
			break;
		}
		if (o->phase == FETCH_STREAMING && o->line.n >= FETCH_BATCH)
			send_line(o);
		if (fetch_answer_has_to_wait(o))
			break;
		if (o->phase == FETCH_VERIFYING)
			verify_step(o);
		else if (o->phase == FETCH_COLLECTING && o->size_max == 0 && o->item_phase != FETCH_MEASURING &&
		         outgrows_buffer(o, o->section.left))
			begin_long_response(o);
		else if (o->item_phase == FETCH_NEXT_ITEM)
			begin_item(o);
		else
			section_step(o);
	}
	return o->result;
}

/* What is short goes first, so that a client knows which message it is before the body comes: UID and FLAGS. */
void fetch_answer_begin(struct fetch_answer *o, const struct mailbox *m, uint32_t number)
{
	const struct fetch_wanted *w = o->wanted;
	bool has_flags = w->flags || was_set_seen(w, o->msg.uid);
	bool by_uid = (o->s->features & IMAP_F_UIDONLY) != 0;
	/* Flags that the command has changed come with the UID (RFC 7162 section 3.2.4, RFC 9051 section 7.5.2). */
	unsigned with_uid = was_set_seen(w, o->msg.uid) ? IMAP_F_CONDSTORE | IMAP_F_REV2 : IMAP_F_QRESYNC;

	o->phase = FETCH_COLLECTING;
	o->start = o->line.n;
	o->next_item = 0;
	o->has_blob = o->has_items = false;
	add_fixed(&o->line, "* ");
	buffer_add_u64(&o->line, by_uid ? o->msg.uid : number);
	if (by_uid)
		add_fixed(&o->line, " UIDFETCH (");
	else
		add_fixed(&o->line, " FETCH (");
	if (w->uid || (has_flags && !by_uid && (o->s->features & with_uid) != 0)) {
		add_separator(o);
		add_fixed(&o->line, "UID ");
		buffer_add_u64(&o->line, o->msg.uid);
	}
	if (has_flags) {
		add_separator(o);
		write_flags(o, m);
	}
	if (w->modseq || (has_flags && (o->s->features & IMAP_F_CONDSTORE) != 0)) {
		add_separator(o);
		add_fixed(&o->line, "MODSEQ (");
		buffer_add_u64(&o->line, o->msg.modseq);
		add_fixed(&o->line, ")");
	}
}

void fetch_answer_drop(struct fetch_answer *o)
{
	if (o->phase == FETCH_IDLE)
		return;
	if (o->s->is_in_response)
		session_bye(o->s, "[UNAVAILABLE] the message cannot be read any more");
	o->line.n = o->start;
	section_close(&o->section);
	section_close(&o->verifier);
	o->phase = FETCH_IDLE;
	o->item_phase = FETCH_NEXT_ITEM;
}

void fetch_answer_flush(struct fetch_answer *o)
{
	if (o->phase == FETCH_IDLE || o->phase == FETCH_STREAMING) {
		send_line(o);
		buffer_fini(&o->line);
	} else if (o->start > 0) {
		session_write(o->s, bytes_sub(buffer_bytes(&o->line), 0, o->start));
		buffer_drop_front(&o->line, o->start);
		o->start = 0;
	}
	o->has_blob = false;
	o->work = 0;
}

void fetch_answer_fini(struct fetch_answer *o)
{
	section_close(&o->section);
	section_close(&o->verifier);
	buffer_fini(&o->line);
}

void fetch_answer_want(struct fetch_wanted *w, const struct fetch_item *items, size_t count)
{
	w->items = items;
	w->count = count;
	for (size_t i = 0; i < count; i++) {
		w->uid = w->uid || items[i].type == FETCH_UID;
		w->flags = w->flags || items[i].type == FETCH_FLAGS;
		w->modseq = w->modseq || items[i].type == FETCH_MODSEQ;
	}
}

void fetch_answer_tell(struct session *s, struct store_view *v, const struct mailbox *m, uint32_t number,
                       const struct message *msg, const struct fetch_item *items, size_t count)
{
	const uint64_t limit = config_number(s->backend->cfg, "imap_max_unsolicited_fetch");
	struct fetch_wanted w = { .items = NULL };
	struct fetch_answer o = {
		.s = s, .wanted = &w, .v = v, .msg = *msg, .size_max = limit == 0 ? UINT64_MAX : limit
	};

	fetch_answer_want(&w, items, count);
	/* These responses cannot wait for the client. One that is far behind gets no more than UID and flags. */
	if (limit != 0 && session_pending(s) > CONN_OUTPUT_HIGH + limit)
		w.count = 0;
	fetch_answer_begin(&o, m, number);
	if (fetch_answer_continue(&o) != STORE_OK)
		fetch_answer_drop(&o);
	fetch_answer_flush(&o);
	fetch_answer_fini(&o);
}
