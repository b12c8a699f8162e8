/* account_rules.c - reads, checks and writes the record with an account's out-of-office reply and forwarding. */
#include "account_rules.h"

#include <string.h>

#include "utf8.h"

struct vacation vacation_from_record(const json_t *record)
{
	return (struct vacation){ .is_enabled = json_get_flag(record, "vacation"),
		                  .subject = json_get_text(record, "subject"),
		                  .text = json_get_text(record, "text"),
		                  .html = json_get_text(record, "html"),
		                  .is_text_generated = json_get_flag(record, "generated_text"),
		                  .start = json_get_number(record, "start"),
		                  .end = json_get_number(record, "end") };
}

struct forwarding forwarding_from_record(const json_t *record)
{
	const json_t *addresses = json_object_get(record, "forward");
	struct forwarding f = { .keeps_copy = !json_get_flag(record, "no_copy") };

	while (f.count < MAX_FORWARD_ADDRESSES &&
	       (f.addresses[f.count] = json_string_value(json_array_get(addresses, f.count))) != NULL)
		f.count++;
	return f;
}

void vacation_to_record(const struct vacation *v, json_t *record)
{
	registry_set_flag(record, "vacation", v->is_enabled);
	registry_set_text(record, "subject", bytes_of(v->subject));
	registry_set_text(record, "text", bytes_of(v->text));
	registry_set_text(record, "html", bytes_of(v->html));
	registry_set_flag(record, "generated_text", v->is_text_generated);
	registry_set_number(record, "start", v->start);
	registry_set_number(record, "end", v->end);
}

void forwarding_to_record(const struct forwarding *f, json_t *record)
{
	json_t *addresses = json_array();

	for (size_t i = 0; i < f->count; i++)
		(void)json_array_append_new(addresses, json_string(f->addresses[i]));
	(void)json_object_set_new(record, "forward", addresses);
	if (f->count == 0)
		(void)json_object_del(record, "forward");
	registry_set_flag(record, "no_copy", f->count > 0 && !f->keeps_copy);
}

bool forwarding_has_address(const struct forwarding *f, const char *address)
{
	for (size_t i = 0; i < f->count; i++) {
		if (bytes_equal_nocase_str(bytes_of(f->addresses[i]), address))
			return true;
	}
	return false;
}

bool vacation_is_same_text(struct bytes a, struct bytes b)
{
	for (a = bytes_trim(a), b = bytes_trim(b); a.n > 0 && b.n > 0; a = bytes_from(a, 1), b = bytes_from(b, 1)) {
		a = bytes_from(a, bytes_starts(a, BYTES_LIT("\r\n")));
		b = bytes_from(b, bytes_starts(b, BYTES_LIT("\r\n")));
		if (a.p[0] != b.p[0])
			return false;
	}
	return a.n == b.n;
}

void vacation_set_text(struct vacation *v, const char *text)
{
	if (!vacation_is_same_text(bytes_of(v->text), bytes_of(text))) {
		v->html = "";
		v->is_text_generated = false;
	}
	v->text = text;
}

bool vacation_is_active(const struct vacation *v, uint64_t now)
{
	return v->is_enabled && now >= v->start && (v->end == 0 || now < v->end);
}

/* Whether TEXT is UTF-8 whose only control characters are those in ALLOWED, and CR before an allowed LF. */
static bool is_plain_text(const char *text, struct bytes allowed)
{
	for (struct bytes rest = bytes_of(text); rest.n > 0;) {
		size_t length;
		uint32_t c;

		rest = bytes_from(rest, bytes_starts(rest, BYTES_LIT("\r\n")));
		length = utf8_valid(rest);
		c = length > 0 ? utf8_value(rest, length) : 0;
		if (utf8_is_control(c) && bytes_find(allowed, (uint8_t)c) == allowed.n)
			return false;
		rest = bytes_from(rest, length);
	}
	return true;
}

bool vacation_check(const struct vacation *v, uint64_t now, struct fault *why)
{
	if (strlen(v->subject) > MAX_VACATION_SUBJECT)
		return fault_set(why, FAULT_CLIENT, "the subject is longer than %d bytes", MAX_VACATION_SUBJECT);
	if (strlen(v->text) > MAX_VACATION_TEXT)
		return fault_set(why, FAULT_CLIENT, "the text is longer than %d bytes", MAX_VACATION_TEXT);
	if (!is_plain_text(v->subject, BYTES_LIT("")))
		return fault_set(why, FAULT_CLIENT, "the subject must be one line of UTF-8 without control characters");
	if (!is_plain_text(v->text, BYTES_LIT("\t\n")))
		return fault_set(why, FAULT_CLIENT, "the text must be UTF-8 without control characters");
	if (strlen(v->html) > MAX_VACATION_HTML)
		return fault_set(why, FAULT_CLIENT, "the HTML is longer than %d bytes", MAX_VACATION_HTML);
	if (!is_plain_text(v->html, BYTES_LIT("\t\n")))
		return fault_set(why, FAULT_CLIENT, "the HTML must be UTF-8 without control characters");
	if (!v->is_enabled)
		return true;
	if (v->text[strspn(v->text, " \t\r\n")] == '\0')
		return fault_set(why, FAULT_CLIENT, "the reply needs a text");
	if (v->end != 0 && v->end <= v->start)
		return fault_set(why, FAULT_CLIENT, "the end must be later than the start");
	return v->end == 0 || v->end > now || fault_set(why, FAULT_CLIENT, "the end is in the past");
}
