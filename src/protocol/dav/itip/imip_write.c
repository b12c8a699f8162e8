/* imip_write.c - the calendar is an alternative to the text, which is where mail clients look for an invitation. It is
 * attached as well, for clients that only open files. */
#include "imip.h"

#include "compose_field.h"
#include "itip.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "utf8.h"
#include "vobject.h"
#include "words.h"

#define IMIP_MAX_ADDRESS 254
#define IMIP_MAX_TITLE 200 /* bytes of a summary or a name in the header */

struct imip_writer {
	struct buffer *to;
	const struct imip_letter *letter;
	struct arena arena;
	struct bytes method;
	const struct vcomponent *event; /* the first changed instance, the master, or else the first instance */
	const struct vproperty *author; /* the ORGANIZER, or the ATTENDEE who sends it */
};

bool imip_is_address(struct bytes address)
{
	const size_t at = bytes_find(address, '@');

	return address.n <= IMIP_MAX_ADDRESS && at > 0 && at + 1 < address.n && at == bytes_rfind(address, '@') &&
	       utf8_is_printable(address) && compose_is_word(address, "<>()[],;:\\\"");
}

static const struct vcomponent *main_component_of(const struct vcomponent *calendar)
{
	const struct vcomponent *first = NULL;

	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (vcomponent_is(c, "VTIMEZONE"))
			continue;
		if (vobject_property(c, "RECURRENCE-ID") == NULL)
			return c;
		first = first != NULL ? first : c;
	}
	return first;
}

/* The first changed instance from C on, or NULL. */
static const struct vcomponent *next_changed_instance(const struct imip_writer *w, const struct vcomponent *c)
{
	for (; c != NULL; c = c->next) {
		const struct bytes id = bytes_trim(vobject_value(c, "RECURRENCE-ID"));

		if (id.n > 0 && bytes_has_word(w->letter->news.instances, id))
			break;
	}
	return c;
}

static const char *news_of_letter(const struct imip_writer *w)
{
	static const char *const answers[][2] = { { "ACCEPTED", "Accepted" },
		                                  { "DECLINED", "Declined" },
		                                  { "TENTATIVE", "Tentatively accepted" },
		                                  { "DELEGATED", "Delegated" },
		                                  { "COMPLETED", "Completed" } };

	if (bytes_equal_nocase_str(w->method, "CANCEL"))
		return "Canceled";
	if (bytes_equal_nocase_str(w->method, "COUNTER"))
		return "New time proposed";
	if (bytes_equal_nocase_str(w->method, "DECLINECOUNTER"))
		return "Proposal declined";
	if (!bytes_equal_nocase_str(w->method, "REPLY"))
		return w->letter->news.is_update ? "Updated invitation" : "Invitation";
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		if (bytes_equal_nocase_str(vproperty_parameter(w->author, "PARTSTAT"), answers[i][0]))
			return answers[i][1];
	}
	return "Reply";
}

static struct bytes event_text(struct imip_writer *w, const char *property)
{
	return vobject_unescape(vobject_value(w->event, property), &w->arena);
}

static struct bytes headline_of_letter(struct imip_writer *w)
{
	const struct bytes summary = mime_cut(event_text(w, "SUMMARY"), IMIP_MAX_TITLE);

	return bytes_of(
		arena_printf(&w->arena, "%s%s%.*s", news_of_letter(w), summary.n > 0 ? ": " : "", BYTES_FMT(summary)));
}

/* ---- the header ---- */

/* VALUE is given. */
static bool add_letter_field(struct imip_writer *w, const char *name, enum email_form form, json_t *value)
{
	const char *problem = compose_field(w->to, &(struct email_field){ bytes_of(name), form, false }, value);

	json_decref(value);
	return problem == NULL;
}

static json_t *new_letter_address(struct bytes name, struct bytes address)
{
	return json_pack("{soso}", "name", jmap_string(mime_cut(name, IMIP_MAX_TITLE)), "email", jmap_string(address));
}

/* Auto-Submitted keeps out-of-office replies and other automatic answers away. */
static bool add_letter_header(struct imip_writer *w)
{
	const struct imip_letter *l = w->letter;
	const struct bytes domain = bytes_from(l->sender, bytes_find(l->sender, '@') + 1);
	json_t *recipients = json_array();
	bool ok = imip_is_address(l->sender);

	for (size_t i = 0; i < l->recipient_count; i++) {
		ok = ok && imip_is_address(l->recipients[i]);
		(void)json_array_append_new(recipients, new_letter_address(BYTES_NONE, l->recipients[i]));
	}
	ok = add_letter_field(w, "To", EMAIL_AS_ADDRESSES, recipients) && ok &&
	     add_letter_field(w, "From", EMAIL_AS_ADDRESSES,
	                      json_pack("[o]", new_letter_address(vproperty_parameter(w->author, "CN"), l->sender))) &&
	     add_letter_field(w, "Subject", EMAIL_AS_TEXT, jmap_string(headline_of_letter(w)));
	buffer_add_str(w->to, "Date: ");
	mime_encode_date(w->to, l->date, 0);
	buffer_addf(w->to, "\r\nMessage-ID: <%s@%.*s>\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n",
	            l->id, BYTES_FMT(bytes_is_ascii(domain) ? domain : BYTES_LIT("calendar.invalid")));
	return ok;
}

/* ---- the text for people ---- */

/* As in "2027-01-04 09:00 (Europe/Paris)". Empty: there is no such property. */
static struct bytes readable_time(struct imip_writer *w, const struct vcomponent *c, const char *property)
{
	const struct vproperty *p = vobject_property(c, property);
	const struct bytes v = vobject_value(c, property);
	const struct bytes zone = bytes_ends(v, BYTES_LIT("Z")) ? BYTES_LIT("UTC") : vproperty_parameter(p, "TZID");
	const char *digits = arena_str(&w->arena, v), *text;

	if (v.n < 8 || !utf8_is_printable(v))
		return BYTES_NONE;
	text = arena_printf(&w->arena, "%.4s-%.2s-%.2s", digits, digits + 4, digits + 6);
	if (v.n >= 13)
		text = arena_printf(&w->arena, "%s %.2s:%.2s", text, digits + 9, digits + 11);
	return bytes_of(v.n >= 13 && zone.n > 0 ? arena_printf(&w->arena, "%s (%.*s)", text, BYTES_FMT(zone)) : text);
}

static struct bytes readable_person(struct imip_writer *w, const struct vproperty *p)
{
	const struct bytes name = vproperty_parameter(p, "CN");
	struct bytes address = p != NULL ? p->value : BYTES_NONE;

	if (bytes_starts_nocase(address, BYTES_LIT("mailto:")))
		address = bytes_from(address, sizeof("mailto:") - 1);
	return name.n > 0 ? bytes_of(arena_printf(&w->arena, "%.*s <%.*s>", BYTES_FMT(name), BYTES_FMT(address)))
	                  : address;
}

static void add_labeled_line(struct buffer *to, const char *label, struct bytes value)
{
	if (value.n == 0)
		return;
	buffer_add_str(to, label);
	mime_encode_without_controls(to, value, " ");
	buffer_add_u8(to, '\n');
}

static void add_readable_times(struct imip_writer *w, struct buffer *to, const struct vcomponent *c)
{
	const bool is_all_day = vobject_value(c, "DTSTART").n == 8; /* its end is the following day */

	buffer_add_u8(to, '\n');
	add_labeled_line(to, "Start: ", readable_time(w, c, "DTSTART"));
	add_labeled_line(to, is_all_day ? "Ends before: " : "End: ", readable_time(w, c, "DTEND"));
	add_labeled_line(to, "Due: ", readable_time(w, c, "DUE"));
	add_labeled_line(to, "Repeats: ", vobject_value(c, "RRULE"));
	add_labeled_line(to, "Only the occurrence of: ", readable_time(w, c, "RECURRENCE-ID"));
	add_labeled_line(to, "Place: ", vobject_unescape(vobject_value(c, "LOCATION"), &w->arena));
}

static void add_readable_text(struct imip_writer *w)
{
	const struct vproperty *organizer = vobject_property(w->event, "ORGANIZER");
	struct buffer text = { 0 };

	add_labeled_line(&text, "", headline_of_letter(w));
	for (const struct vcomponent *c = w->event; c != NULL; c = next_changed_instance(w, c->next))
		add_readable_times(w, &text, c);
	add_labeled_line(&text, "Organizer: ", readable_person(w, organizer));
	add_labeled_line(&text, "Attendee: ", readable_person(w, w->author != organizer ? w->author : NULL));
	add_labeled_line(&text, "Comment: ", event_text(w, "COMMENT"));
	buffer_add_u8(&text, '\n');
	mime_encode_without_controls(&text, event_text(w, "DESCRIPTION"), "\n");
	for (struct bytes rest = bytes_trim(buffer_bytes(&text)); rest.n > 0;) {
		mime_encode_quoted_printable(w->to, mime_take_line(&rest, NULL));
		buffer_add_str(w->to, "\r\n");
	}
	buffer_fini(&text);
}

/* Neither base64 nor quoted-printable can contain "=_", so the boundaries are fixed. */
static void add_letter_parts(struct imip_writer *w)
{
	buffer_add_str(w->to, "Content-Type: multipart/mixed; boundary=\"=_mixed\"\r\n\r\n"
	                      "--=_mixed\r\nContent-Type: multipart/alternative; boundary=\"=_alternative\"\r\n\r\n"
	                      "--=_alternative\r\nContent-Type: text/plain; charset=utf-8\r\n"
	                      "Content-Transfer-Encoding: quoted-printable\r\n\r\n");
	add_readable_text(w);
	buffer_addf(w->to,
	            "\r\n--=_alternative\r\nContent-Type: text/calendar; charset=utf-8; method=%.*s\r\n"
	            "Content-Transfer-Encoding: base64\r\n\r\n",
	            BYTES_FMT(w->method));
	mime_encode_base64(w->to, w->letter->text);
	buffer_add_str(w->to, "\r\n--=_alternative--\r\n\r\n"
	                      "--=_mixed\r\nContent-Type: application/ics; name=\"invite.ics\"\r\n"
	                      "Content-Disposition: attachment; filename=\"invite.ics\"\r\n"
	                      "Content-Transfer-Encoding: base64\r\n\r\n");
	mime_encode_base64(w->to, w->letter->text);
	buffer_add_str(w->to, "\r\n--=_mixed--\r\n");
}

static bool is_method_name(struct bytes method)
{
	for (size_t i = 0; i < method.n; i++) {
		if (!ascii_is_alpha(method.p[i]))
			return false;
	}
	return method.n > 0 && method.n <= sizeof("DECLINECOUNTER");
}

static const struct vproperty *author_of_letter(struct imip_writer *w)
{
	const struct vproperty *organizer = vobject_property(w->event, "ORGANIZER");
	const struct vproperty *line = vobject_property(w->event, "ATTENDEE");

	if (words_have(BYTES_LIT("REPLY COUNTER"), w->method))
		return line;
	if (bytes_equal_nocase(itip_address(organizer, &w->arena), w->letter->sender))
		return organizer;
	while (line != NULL && !bytes_equal_nocase(itip_address(line, &w->arena), w->letter->sender))
		line = vproperty_next_like(line);
	return line != NULL ? line : organizer;
}

bool imip_write(struct buffer *to, const struct imip_letter *letter)
{
	struct imip_writer w = { .to = to, .letter = letter };
	struct fault why;
	const struct vcomponent *calendar = vobject_parse(letter->text, &w.arena, &why);
	bool ok;

	w.method = vobject_value(calendar, "METHOD");
	if (calendar != NULL && (w.event = next_changed_instance(&w, calendar->children)) == NULL)
		w.event = main_component_of(calendar);
	w.author = author_of_letter(&w);
	ok = w.event != NULL && is_method_name(w.method) && add_letter_header(&w);
	if (ok)
		add_letter_parts(&w);
	arena_fini(&w.arena);
	return ok;
}
