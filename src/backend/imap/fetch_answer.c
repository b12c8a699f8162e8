/* fetch_answer.c - one message's FETCH response. ENVELOPE and structures are the texts kept since the message came.
 *
 * A step writes one item, or reads one piece of a section. A step that fails, or has to wait for a read, changes
 * nothing, so it can be repeated. */
#include "fetch_answer.h"

#include <string.h>

#include "annotation.h"
#include "email_id.h"
#include "imap_date.h"
#include "imap_flags.h"
#include "imap_writer.h"
#include "selected.h"
#include "uid_ranges.h"

#define FETCH_BATCH 16384              /* short answers are handed over together */
#define FETCH_COLLECT (1u << 20)       /* longer responses are streamed */
#define FETCH_MIN_TURN_WORK (1u << 18) /* beyond it a turn ends with its slice; a byte takes about a nanosecond */
#define FETCH_PRELOAD_WORK (8u << 20)  /* if locating the items takes more, the complete message is preloaded */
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
	return uid_ranges_contain(w->seen, w->seen_count, uid);
}

static struct bytes blob_of(struct fetch_answer *o)
{
	if (!o->has_blob) {
		enum store_result result = store_view_summary(o->v, &o->msg, &o->blob, &o->why);

		o->has_blob = result == STORE_OK;
		if (!o->has_blob) {
			o->blob = BYTES_NONE;
			o->result = body_result_of(result);
		}
	}
	return o->blob;
}

/* Set o->body. False: see o->result. */
static bool find_body(struct fetch_answer *o)
{
	if (o->result == BODY_OK && o->body.id == 0)
		o->result = body_of(o->v, &o->msg, &o->body, &o->why);
	o->body.access = o->access;
	return o->result == BODY_OK;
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

struct part_spec fetch_part_spec(const struct fetch_item *item)
{
	static const enum mime_section sections[] = {
		[SECTION_ALL] = MIME_ALL,           [SECTION_HEADER] = MIME_HEADER, [SECTION_FIELDS] = MIME_HEADER,
		[SECTION_FIELDS_NOT] = MIME_HEADER, [SECTION_TEXT] = MIME_TEXT,     [SECTION_MIME] = MIME_MIME,
	};
	struct part_spec spec = { .path = item->parts,
		                  .depth = item->part_count,
		                  .section = sections[item->kind],
		                  .fields = item->fields,
		                  .field_count = item->field_count,
		                  .window = BODY_ALL };

	if (is_binary(item))
		spec.filter = PART_DECODED;
	else if (item->kind == SECTION_FIELDS || item->kind == SECTION_FIELDS_NOT)
		spec.filter = item->kind == SECTION_FIELDS ? PART_NAMED_FIELDS : PART_OTHER_FIELDS;
	if (item->has_partial) /* a URL's partial range may have no length, which is stored as 0 */
		spec.window = (struct body_range){ item->offset, item->length != 0 ? item->length : UINT64_MAX };
	return spec;
}

/* False: there is no such section. */
static bool find_section(struct fetch_answer *o, const struct part_spec *spec, struct part_place *place_r)
{
	const struct bytes blob = part_needs_structure(spec) ? blob_of(o) : BYTES_NONE;

	o->work += spec->depth > 0 ? blob.n : 0;
	return part_find(spec, o->msg.size, blob, place_r);
}

/* Whether the structure has all fields of ITEM. *KEPT_R is lent as long as the view. */
static bool has_kept_fields(struct fetch_answer *o, const struct fetch_item *item, struct mime_kept *kept_r)
{
	if (item->kind != SECTION_FIELDS || item->part_count > 0)
		return false;
	if (o->request.names != item->fields || o->request.count != item->field_count)
		mime_field_request_init(&o->request, item->fields, item->field_count);
	return mime_blob_kept(blob_of(o), kept_r) && mime_kept_answers(kept_r, &o->request);
}

static void write_kept_fields(struct fetch_answer *o, const struct fetch_item *item, const struct mime_kept *kept)
{
	const struct part_spec spec = fetch_part_spec(item);
	struct body_range range;

	buffer_clear(&o->picked);
	mime_kept_pick(kept, &o->request, &o->picked);
	o->work += kept->basic.n + kept->extension.n + item->text.n;
	range = part_window(&spec, (struct body_range){ 0, o->picked.n });
	write_label(o, item);
	begin_string(o, range.len);
	buffer_add(&o->line, bytes_sub(buffer_bytes(&o->picked), (size_t)range.off, (size_t)range.len));
}

/* The size of the open section is known: write what precedes its bytes. */
static void announce_section(struct fetch_answer *o, const struct fetch_item *item)
{
	const uint64_t size = item->type == FETCH_BINARY_SIZE ? 0 : o->section.size;

	if (o->section.has_unknown_encoding) {
		o->has_unknown_encoding = true; /* no item: Roundcube takes NIL for an empty part */
	} else if (o->size_max != 0 && outgrows_buffer(o, size)) {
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

static void begin_section(struct fetch_answer *o, const struct fetch_item *item)
{
	const struct part_spec spec = fetch_part_spec(item);
	struct part_place place;
	struct mime_kept fields;

	if (has_kept_fields(o, item, &fields)) {
		write_kept_fields(o, item, &fields);
	} else if (!find_section(o, &spec, &place)) {
		write_label(o, item);
		buffer_add_str(&o->line, item->type == FETCH_BINARY_SIZE ? "0" : "NIL");
	} else if (!o->omits_bodies && find_body(o)) {
		part_open(&o->section, &o->reader, &o->body, &spec, &place);
		if (item->type == FETCH_BINARY && item->has_partial)
			part_use_bookmark(&o->section, &o->s->selected->bookmark);
		o->item_phase = FETCH_MEASURING;
		if (o->section.has_size)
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
	selected_add_flags(o->s->selected, o->v, m, &o->msg, &o->line);
}

static void write_email_id(struct fetch_answer *o)
{
	char id[EMAIL_ID_MAX];

	o->result = body_result_of(email_id_of(o->v, &o->msg, id, &o->why));
	if (o->result == BODY_OK)
		buffer_addf(&o->line, "EMAILID (%s)", id);
}

/* RFC 8474 section 5.2. */
static void write_thread_id(struct fetch_answer *o)
{
	char id[EMAIL_ID_MAX];

	o->result = body_result_of(email_thread_id_of(o->s->user.threads, o->v, &o->msg, id, &o->why));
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

	if (!has && !is_lazy && !o->omits_bodies && find_body(o)) {
		o->result = body_read(&o->reader, &o->body, (struct body_range){ 0, FETCH_PREVIEW_READ }, &body,
		                      &o->why);
		o->work += body.n;
		has = o->result == BODY_OK;
		part_preview(&o->body, buffer_bytes(&body), &o->s->backend->mail.mime_limits, &made);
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
	if (o->result != BODY_OK || is_left_out ||
	    (o->size_max != 0 && o->item_phase == FETCH_NEXT_ITEM && outgrows_buffer(o, 0))) {
		o->line.n = before;
		o->has_items = had_items;
	}
	o->next_item += o->result == BODY_OK;
}

static void measure_section(struct fetch_answer *o)
{
	o->result = part_measure(&o->section, &o->why);
	if (o->section.is_measured)
		announce_section(o, as_section(&o->wanted->items[o->next_item - 1]));
}

static void copy_section(struct fetch_answer *o)
{
	const uint64_t left = o->section.left;
	const size_t max = o->phase == FETCH_STREAMING ? part_piece_size(&o->section) : FETCH_COLLECT;

	if (left == 0)
		return;
	/* With room for the end of the response, so that adding it does not move the body. */
	(void)buffer_reserve(&o->line, (size_t)(left < max ? left : max) + FETCH_ITEM_WORK);
	o->result = part_read(&o->section, max, &o->line, &o->why);
}

/* Extend o->needed so that it covers RANGE. */
static void add_needed(struct fetch_answer *o, struct body_range range)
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
	struct part_spec spec;
	struct part_place place;
	struct mime_kept fields;
	struct bytes kept;

	o->work += FETCH_ITEM_WORK;
	if (item->type == FETCH_PREVIEW && !item->is_lazy && !mime_blob_preview(blob_of(o), &kept))
		add_needed(o, (struct body_range){ 0, o->msg.size < FETCH_PREVIEW_READ ? o->msg.size
		                                                                       : FETCH_PREVIEW_READ });
	if (section == NULL)
		return;
	spec = fetch_part_spec(section);
	if (!find_section(o, &spec, &place) || has_kept_fields(o, section, &fields))
		return;
	add_needed(o, place.header);
	add_needed(o, place.source);
}

/* The response is too long to be collected. Reading it twice pays only where damage has proved to be permanent. */
static void begin_long_response(struct fetch_answer *o)
{
	if (!atomic_load(&o->s->backend->mail.has_lasting_damage) &&
	    !body_partition_has_archive(&o->s->backend->mail, o->s->selected->id)) {
		o->phase = FETCH_STREAMING;
		return;
	}
	o->phase = FETCH_LOCATING;
	o->located_items = o->next_item;
	o->needed = (struct body_range){ 0 };
	if (o->item_phase == FETCH_COPYING && !o->section.is_measured)
		add_needed(o, o->section.place.source);
}

static void locate_step(struct fetch_answer *o)
{
	if (o->located_items == o->wanted->count) {
		o->phase = atomic_load(&o->s->backend->mail.has_lasting_damage) ? FETCH_VERIFYING : FETCH_PRELOADING;
		return;
	}
	add_needed_by(o, &o->wanted->items[o->located_items]);
	o->located_items += o->result == BODY_OK;
}

static void preload_step(struct fetch_answer *o)
{
	if (!find_body(o))
		return;
	o->result = body_preload(&o->reader, &o->body, o->needed, &o->why);
	if (o->result == BODY_OK)
		o->phase = FETCH_STREAMING;
}

static void verify_step(struct fetch_answer *o)
{
	if (!find_body(o))
		return;
	if (!o->verifier.has_size)
		part_open_range(&o->verifier, &o->reader, &o->body, o->needed);
	o->result = part_measure(&o->verifier, &o->why);
	o->work += o->verifier.work;
	o->verifier.work = 0;
	if (o->verifier.is_measured) {
		part_close(&o->verifier);
		o->phase = FETCH_STREAMING;
	}
}

enum body_result fetch_answer_preload(struct fetch_answer *o)
{
	o->result = BODY_OK;
	o->has_blob = false;
	o->body.id = 0;
	o->needed = (struct body_range){ 0 };
	for (size_t i = 0; i < o->wanted->count && o->work < FETCH_PRELOAD_WORK; i++)
		add_needed_by(o, &o->wanted->items[i]);
	if (o->work >= FETCH_PRELOAD_WORK)
		o->needed = BODY_ALL;
	return find_body(o) ? body_preload(&o->reader, &o->body, o->needed, &o->why) : BODY_OK;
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
		part_close(&o->section);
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
		part_close(&o->section);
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

enum body_result fetch_answer_continue(struct fetch_answer *o)
{
	o->result = BODY_OK;
	while (o->result == BODY_OK) {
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
		o->reader.held = o->line.n - o->start;
		if (o->phase == FETCH_LOCATING)
			locate_step(o);
		else if (o->phase == FETCH_PRELOADING)
			preload_step(o);
		else if (o->phase == FETCH_VERIFYING)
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
static void write_head(struct fetch_answer *o, const struct mailbox *m, uint32_t number)
{
	const struct fetch_wanted *w = o->wanted;
	bool has_flags = w->flags || was_set_seen(w, o->msg.uid);
	bool by_uid = (o->s->features & IMAP_F_UIDONLY) != 0;
	/* Flags that the command has changed come with the UID (RFC 7162 section 3.2.4, RFC 9051 section 7.5.2). */
	unsigned with_uid = was_set_seen(w, o->msg.uid) ? IMAP_F_CONDSTORE | IMAP_F_REV2 : IMAP_F_QRESYNC;

	o->has_items = false;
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

void fetch_answer_begin(struct fetch_answer *o, const struct mailbox *m, uint32_t number)
{
	o->phase = FETCH_COLLECTING;
	o->start = o->line.n;
	o->next_item = 0;
	o->has_blob = false;
	o->body.id = 0;
	write_head(o, m, number);
	o->head_size = o->line.n - o->start;
}

void fetch_answer_restate(struct fetch_answer *o, const struct mailbox *m, uint32_t number)
{
	struct buffer items = { 0 };

	buffer_add(&items, bytes_from(buffer_bytes(&o->line), o->start + o->head_size));
	o->line.n = o->start;
	write_head(o, m, number);
	o->head_size = o->line.n - o->start;
	buffer_add(&o->line, buffer_bytes(&items));
	o->has_items = o->has_items || items.n > 0;
	o->has_blob = false;
	buffer_fini(&items);
}

static void stop_reading(struct fetch_answer *o)
{
	part_close(&o->section);
	part_close(&o->verifier);
	body_read_cancel(&o->reader);
}

void fetch_answer_drop(struct fetch_answer *o)
{
	if (o->phase == FETCH_IDLE)
		return;
	if (o->s->is_in_response)
		session_bye(o->s, "[UNAVAILABLE] the message cannot be read any more");
	o->line.n = o->start;
	stop_reading(o);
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
	buffer_fini(&o->picked);
	o->has_blob = false;
	o->work = 0;
}

void fetch_answer_fini(struct fetch_answer *o)
{
	stop_reading(o);
	buffer_fini(&o->line);
	buffer_fini(&o->picked);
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
