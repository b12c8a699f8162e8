/* vobject_file.c - finds the items of an imported file.
 *
 * The file is cut into *pieces* at its BEGIN and END lines, and each piece is parsed separately, so a mistake ends with
 * its piece. Pieces with one UID form an item, which keeps the latest version of each instance. One malformed piece
 * spoils its item, because the rest of a series would have wrong instances. Text between the pieces is ignored. */
#include "vobject_file.h"

#include <xxhash.h>

#include "mime_syntax.h"
#include "words.h"

#define VFILE_MAX_PIECES 1000000
#define VFILE_CALENDAR_ITEMS "VEVENT VTODO VJOURNAL VFREEBUSY VAVAILABILITY VPOLL"
#define VFILE_TOP_COMPONENTS VFILE_CALENDAR_ITEMS " VCARD VTIMEZONE VCALENDAR"
/* These messages only refer to an event, so storing them in its place would destroy it. */
#define VFILE_REFUSED_METHODS "REPLY COUNTER DECLINECOUNTER REFRESH CANCEL ADD POLLSTATUS"

/* ---- encodings ---- */

/* NULL: FILE is not in UTF-16. Without a byte order mark, the first character is taken to be ASCII. */
static const char *wide_charset_of(struct bytes file)
{
	if (file.n < 2)
		return NULL;
	if (bytes_starts(file, BYTES_LIT("\xfe\xff")) || file.p[0] == 0)
		return "UTF-16BE";
	return bytes_starts(file, BYTES_LIT("\xff\xfe")) || file.p[1] == 0 ? "UTF-16LE" : NULL;
}

/* CR becomes LF if it is the only line end. CR CR LF, which a transfer in text mode leaves, becomes CRLF. */
static void repair_line_ends(struct buffer *text)
{
	const bool has_lf = bytes_find(buffer_bytes(text), '\n') < text->n;
	size_t n = 0;

	for (size_t i = 0; i < text->n; i++) {
		const uint8_t c = text->p[i] == '\r' && !has_lf ? '\n' : text->p[i];

		while (c == '\n' && n >= 2 && text->p[n - 1] == '\r' && text->p[n - 2] == '\r')
			n--;
		text->p[n++] = c;
	}
	text->n = n;
}

/* The result is FILE, or is in SCRATCH. */
static struct bytes decode_vfile(struct bytes file, struct buffer *scratch)
{
	const char *charset = wide_charset_of(file);

	if (charset != NULL)
		(void)charset_to_utf8(bytes_of(charset), file, scratch);
	else if (bytes_find(file, '\n') == file.n || bytes_search(file, BYTES_LIT("\r\r\n")) < file.n)
		buffer_add(scratch, file);
	else
		return file;
	repair_line_ends(scratch);
	return buffer_bytes(scratch);
}

/* ---- pieces ---- */

/* If files without a last line end were concatenated, a BEGIN follows an END directly. */
static size_t vfile_line_length(const struct vfile *f)
{
	const struct bytes start = bytes_sub(f->rest, 0, sizeof("END:VCALENDARBEGIN:") - 1);
	const size_t begin = bytes_starts(start, BYTES_LIT("END:")) ? bytes_search(start, BYTES_LIT("BEGIN:"))
	                                                            : start.n;

	return bytes_find(begin < start.n ? bytes_sub(start, 0, begin) : f->rest, '\n');
}

/* Concatenated files can also have a byte order mark in any line. */
static struct bytes peek_vfile_line(const struct vfile *f)
{
	const struct bytes line = bytes_sub(f->rest, 0, vfile_line_length(f));

	return bytes_from(line, bytes_starts(line, BYTES_LIT("\xef\xbb\xbf")) ? 3 : 0);
}

static void skip_vfile_line(struct vfile *f)
{
	f->rest = bytes_from(f->rest, vfile_line_length(f));
	if (bytes_starts(f->rest, BYTES_LIT("\n"))) {
		f->rest = bytes_from(f->rest, 1);
		f->line++;
	}
}

/* Empty unless LINE begins with PREFIX. */
static struct bytes text_after_prefix(struct bytes line, struct bytes prefix)
{
	return bytes_starts_nocase(line, prefix) ? bytes_trim(bytes_from(line, prefix.n)) : BYTES_NONE;
}

static bool is_top_component(struct bytes name)
{
	return name.n > 0 && words_have(BYTES_LIT(VFILE_TOP_COMPONENTS), name);
}

/* Take the component NAME. If its END is missing, it ends where the next one begins. Only a poll and the AGENT of a
 * card contain other top components. */
static struct bytes cut_vfile_piece(struct vfile *f, struct bytes name)
{
	const struct bytes start = f->rest;
	bool may_nest = true;
	size_t depth = 0;

	do {
		const struct bytes line = depth == 0 ? bytes_trim(peek_vfile_line(f)) : peek_vfile_line(f);
		const struct bytes begun = text_after_prefix(line, BYTES_LIT("BEGIN:"));
		const struct bytes ended = text_after_prefix(line, BYTES_LIT("END:"));

		if ((!may_nest && is_top_component(begun)) || bytes_equal_nocase_str(ended, "VCALENDAR"))
			break;
		depth += bytes_equal_nocase(begun, name);
		depth -= bytes_equal_nocase(ended, name);
		may_nest = bytes_starts_nocase(line, BYTES_LIT("AGENT")) || bytes_equal_nocase_str(name, "VPOLL");
		skip_vfile_line(f);
	} while (depth > 0 && f->rest.n > 0);
	while (bytes_starts(f->rest, BYTES_LIT("\n")) || bytes_starts(f->rest, BYTES_LIT("\r\n")))
		skip_vfile_line(f);
	return bytes_sub(start, 0, start.n - f->rest.n);
}

/* The unfolded value of the first line with NAME in a TEXT that cannot be parsed. */
static struct bytes salvage_value(struct bytes text, struct bytes name, struct arena *a)
{
	struct buffer value = { 0 };

	while (text.n > 0 && value.n == 0) {
		const struct bytes rest = text_after_prefix(bytes_cut(&text, '\n'), name);

		if (rest.n == 0 || (rest.p[0] != ':' && rest.p[0] != ';'))
			continue;
		buffer_add(&value, bytes_from(rest, bytes_find(rest, ':') + 1));
		while (text.n > 0 && (text.p[0] == ' ' || text.p[0] == '\t'))
			vobject_add_lines(&value, bytes_from(bytes_cut(&text, '\n'), 1), "");
	}
	return arena_adopt(a, &value);
}

/* C is the tree of PIECE, or NULL. */
static struct bytes piece_value(const struct vfile_piece *piece, const struct vcomponent *c, const char *name,
                                struct arena *a)
{
	return c != NULL ? vobject_value(c, name) : salvage_value(piece->text, bytes_of(name), a);
}

static struct bytes vfile_zone_key(size_t calendar, struct bytes id, struct arena *a)
{
	char *key = arena_printf(a, "%zu %.*s", calendar, BYTES_FMT(bytes_trim(vobject_unescape(id, a))));

	bytes_lower((uint8_t *)key, bytes_of(key));
	return bytes_of(key);
}

struct vfile_piece *vfile_zone(const struct vfile *f, const struct vfile_piece *user, struct bytes id, struct arena *a)
{
	return id.n > 0 ? map_get(&f->zones, vfile_zone_key(user->calendar, id, a)) : NULL;
}

/* ---- items ---- */

static struct vfile_item *add_vfile_item(struct vfile *f, struct bytes uid, struct bytes title, const char *problem)
{
	struct vfile_item *item = arena_alloc(&f->arena, sizeof(*item));

	*item = (struct vfile_item){ arena_copy(&f->arena, uid), arena_copy(&f->arena, title), .problem = problem };
	*f->tail = item;
	f->tail = &item->next;
	return item;
}

/* Pieces without an order may be different things to which a program gave one UID, so neither is dropped silently. */
static void keep_later_piece(struct vfile *f, struct vfile_item *item, struct vfile_piece *kept,
                             struct vfile_piece *piece, struct bytes title)
{
	const int order = vversion_compare(piece->version, kept->version);

	item->outdated += order != 0;
	if (order > 0) {
		piece->next = kept->next;
		*kept = *piece;
	} else if (order == 0 && !bytes_equal(bytes_trim(kept->text), bytes_trim(piece->text))) {
		add_vfile_item(f, item->uid, title,
		               arena_printf(&f->arena,
		                            "line %zu: the item at line %zu has the same UID, and neither is newer",
		                            piece->line, kept->line));
	}
}

/* A piece without a UID is identified by its text. */
static void add_item_piece(struct vfile *f, struct vfile_piece *piece, const struct vcomponent *c, struct arena *a)
{
	const struct bytes uid = piece_value(piece, c, "UID", a),
			   title = piece_value(piece, c, f->has_cards ? "FN" : "SUMMARY", a);
	const struct bytes key = uid.n > 0 ? uid : bytes_trim(piece->text);
	const struct vproperty *id = f->has_cards ? NULL : vobject_property(c, "RECURRENCE-ID");
	struct vfile_item *item = map_get(&f->by_uid, key);
	struct buffer instance = { 0 };
	struct vfile_piece *kept;

	if (item == NULL)
		(void)map_put(&f->by_uid, key, item = add_vfile_item(f, uid, title, NULL));
	if (item->problem == NULL)
		item->problem = piece->problem;
	if (item->problem != NULL)
		return;
	buffer_add_u64le(&instance, (uintptr_t)item);
	buffer_add_bytes32(&instance, vproperty_parameter(id, "TZID"));
	buffer_add(&instance, id != NULL ? id->value : BYTES_NONE);
	if ((kept = map_get(&f->by_instance, buffer_bytes(&instance))) != NULL) {
		keep_later_piece(f, item, kept, piece, title);
	} else {
		(void)map_put(&f->by_instance, buffer_bytes(&instance), piece);
		*(item->first == NULL ? &item->first : &item->last->next) = piece;
		item->last = piece;
	}
	buffer_fini(&instance);
}

/* It is a separate item, so that the event itself can be imported from the same file. */
static void refuse_message_piece(struct vfile *f, const struct vfile_piece *piece, const struct vcomponent *c,
                                 struct arena *a)
{
	const bool cancels = bytes_equal_nocase_str(f->refused_method, "CANCEL");

	add_vfile_item(f, piece_value(piece, c, "UID", a), piece_value(piece, c, "SUMMARY", a),
	               arena_printf(&f->arena, "line %zu: METHOD:%.*s is only a message about an event%s", piece->line,
	                            BYTES_FMT(f->refused_method),
	                            cancels ? "; delete what it cancels in a calendar program" : ""));
}

static void read_vfile_piece(struct vfile *f, struct bytes name)
{
	const bool is_wanted = words_have(f->has_cards ? BYTES_LIT("VCARD") : BYTES_LIT(VFILE_CALENDAR_ITEMS), name);
	struct vfile_piece *piece = arena_alloc(&f->arena, sizeof(*piece));
	struct arena a = { 0 };
	const struct vcomponent *c;
	struct fault why;

	*piece = (struct vfile_piece){ .line = f->line, .calendar = f->calendar };
	piece->text = cut_vfile_piece(f, name);
	piece->hash = XXH3_64bits(piece->text.p, piece->text.n);
	c = vobject_parse_part(piece->text, piece->line, &a, &why);
	piece->version = vversion_of(c);
	piece->problem = c == NULL ? arena_str(&f->arena, bytes_of(why.what)) : NULL;
	f->is_recognized |= is_wanted;
	f->count++;
	if (bytes_equal_nocase_str(name, "VTIMEZONE"))
		(void)map_put(&f->zones, vfile_zone_key(f->calendar, piece_value(piece, c, "TZID", &a), &a), piece);
	else if (is_wanted && f->refused_method.n > 0)
		refuse_message_piece(f, piece, c, &a);
	else if (is_wanted || c == NULL)
		add_item_piece(f, piece, c, &a);
	else if (is_top_component(name))
		add_vfile_item(f, vobject_value(c, "UID"), vobject_value(c, f->has_cards ? "SUMMARY" : "FN"),
		               arena_printf(&f->arena, "line %zu: it belongs in %s", piece->line,
		                            f->has_cards ? "a calendar" : "an address book"));
	arena_fini(&a);
}

/* An item may have been lost at the current line. */
static void note_vfile_gap(struct vfile *f, const char *problem)
{
	add_vfile_item(f, BYTES_NONE, BYTES_NONE, arena_printf(&f->arena, "line %zu: %s", f->line, problem));
	f->count++;
}

/* Look ahead through the VCALENDAR that begins at the current line, because its METHOD can follow its components. */
static struct bytes find_refused_method(const struct vfile *f)
{
	struct vfile ahead = { .rest = f->rest };

	for (skip_vfile_line(&ahead); ahead.rest.n > 0;) {
		struct bytes line = bytes_trim(peek_vfile_line(&ahead));
		const struct bytes begun = text_after_prefix(line, BYTES_LIT("BEGIN:"));
		struct bytes head = bytes_cut(&line, ':');
		const struct bytes value = bytes_trim(line);

		if (bytes_equal_nocase_str(value, "VCALENDAR"))
			break;
		if (bytes_equal_nocase_str(bytes_cut(&head, ';'), "METHOD"))
			return words_have(BYTES_LIT(VFILE_REFUSED_METHODS), value) ? value : BYTES_NONE;
		if (begun.n > 0)
			(void)cut_vfile_piece(&ahead, begun);
		else
			skip_vfile_line(&ahead);
	}
	return BYTES_NONE;
}

/* Read the piece that begins at LINE, or else only that line. */
static void read_vfile_line(struct vfile *f, struct bytes line)
{
	const struct bytes begun = text_after_prefix(line, BYTES_LIT("BEGIN:")),
			   ended = text_after_prefix(line, BYTES_LIT("END:"));

	if (bytes_equal_nocase_str(begun, "VCALENDAR")) {
		f->calendar++;
		f->is_in_calendar = true;
		f->refused_method = find_refused_method(f);
		f->is_recognized |= !f->has_cards;
	} else if (begun.n > 0) {
		read_vfile_piece(f, begun);
		return;
	} else if (bytes_starts_nocase(ended, BYTES_LIT("VCALENDAR"))) {
		f->calendar++;
		f->is_in_calendar = false;
		f->refused_method = BYTES_NONE;
	} else if (is_top_component(ended)) {
		note_vfile_gap(f, "END has no BEGIN");
	}
	skip_vfile_line(f);
}

bool vfile_read(struct vfile *f, struct bytes file, bool has_cards, struct fault *why)
{
	*f = (struct vfile){ .line = 1, .has_cards = has_cards, .tail = &f->items };
	f->rest = decode_vfile(file, &f->decoded);
	if (bytes_trim(f->rest).n == 0)
		return fault_set(why, FAULT_CLIENT, "the file is empty");
	while (f->rest.n > 0) {
		const struct bytes line = bytes_trim(peek_vfile_line(f));

		if (f->is_in_calendar && bytes_equal_nocase_str(line, "VERSION:1.0"))
			return fault_set(why, FAULT_CLIENT,
			                 "the file is vCalendar 1.0; only iCalendar 2.0 is supported");
		read_vfile_line(f, line);
		if (f->count > VFILE_MAX_PIECES)
			return fault_set(why, FAULT_CLIENT, "the file has more than %d components; split it",
			                 VFILE_MAX_PIECES);
	}
	if (f->is_in_calendar)
		note_vfile_gap(f, "the file ends before END:VCALENDAR, so further items may be missing");
	return f->is_recognized ||
	       fault_set(why, FAULT_CLIENT, "this is not %s file", has_cards ? "a vCard" : "an iCalendar");
}

void vfile_close(struct vfile *f)
{
	map_fini(&f->by_uid);
	map_fini(&f->by_instance);
	map_fini(&f->zones);
	buffer_fini(&f->decoded);
	arena_fini(&f->arena);
}
