/* vacation_response.c - VacationResponse (RFC 8621 section 8) is the account's out-of-office reply (account_rules.h).
 */
#include "account_rules.h"
#include "completion.h"
#include "jmap_json.h"
#include "jmap_sending.h"
#include "mime_syntax.h"
#include "outbox.h"
#include "registry.h"
#include "user_rules.h"
#include "utf8.h"

#define DEFAULT_VACATION_TEXT "I am away at the moment, and will read your message when I am back."

static json_t *vacation_text_value(const char *text)
{
	return text[0] != '\0' ? json_string(text) : json_null();
}

static json_t *vacation_date_value(uint64_t seconds)
{
	return seconds != 0 ? jmap_date((int64_t)seconds, 0) : json_null();
}

static json_t *list_vacation(struct call *c)
{
	struct registry_txn *t = registry_read();
	const struct vacation v = vacation_from_record(registry_peek(t, RULES_RECORDS, bytes_of(c->head.user_id)));
	json_t *list = NULL;

	if (!registry_is_certain(t, REGISTRY_TO_READ))
		(void)call_unavailable(c, CAUSE_DIRECTORY, "the settings of the account cannot be read");
	else
		list = json_pack("[{sssbsososososo}]", "id", "singleton", "isEnabled", v.is_enabled, "fromDate",
		                 vacation_date_value(v.start), "toDate", vacation_date_value(v.end), "subject",
		                 vacation_text_value(v.subject), "textBody",
		                 vacation_text_value(v.is_text_generated ? "" : v.text), "htmlBody",
		                 vacation_text_value(v.html));
	registry_end(&t);
	return list;
}

/* ---- reading an update ---- */

static bool read_vacation_date(struct call *c, const json_t *object, const char *name, uint64_t *seconds_r)
{
	const json_t *value = json_object_get(object, name);
	int64_t seconds;

	if (jmap_is_null(value))
		return true;
	if (!jmap_read_date(value, &seconds, NULL))
		return jmap_refuse_property(c, name, "%s must be a UTCDate or null", name);
	*seconds_r = seconds > 0 ? (uint64_t)seconds : 1; /* 0 means none */
	return true;
}

/* FIELD is the member of PART that gets the text. PART is otherwise empty, so a fault is about this property. */
static bool read_vacation_text(struct call *c, const json_t *object, const char *name, struct vacation *part,
                               const char **field)
{
	const json_t *value = json_object_get(object, name);
	struct fault why;

	if (jmap_is_null(value))
		return true;
	if (!json_is_string(value) || bytes_find(jmap_bytes(value), '\0') < json_string_length(value))
		return jmap_refuse_property(c, name, "%s must be a text or null", name);
	*field = json_string_value(value);
	return vacation_check(part, 0, &why) || jmap_refuse_property(c, name, "%s", why.what);
}

static bool is_blank_text(const char *text)
{
	return bytes_trim(bytes_of(text)).n == 0;
}

/* The readable text of HTML on one line, as far as it fits. */
static const char *vacation_text_of_html(const char *html, struct arena *a)
{
	struct html_reader reader = { .rest = bytes_of(html) };
	struct buffer all = { 0 }, text = { 0 };
	const char *result;

	while (mime_html_read(&reader, &all))
		continue;
	mime_squeeze(&all, 0);
	for (struct bytes rest = buffer_bytes(&all); rest.n > 0 && text.n + utf8_length(rest) <= MAX_VACATION_TEXT;
	     rest = bytes_from(rest, utf8_length(rest))) {
		const size_t n = utf8_valid(rest);
		const uint32_t c = n > 0 ? utf8_value(rest, n) : 0;

		if (c >= ' ' && (c < 0x7f || c >= 0xa0))
			buffer_add(&text, bytes_sub(rest, 0, n));
	}
	result = arena_str(a, bytes_trim(buffer_bytes(&text)));
	buffer_fini(&all);
	buffer_fini(&text);
	return result;
}

/* The user's page and the reply itself need a text. */
static void complete_vacation_text(struct vacation *v, struct arena *a)
{
	if (!is_blank_text(v->text))
		return;
	v->text = vacation_text_of_html(v->html, a);
	if (v->is_enabled && is_blank_text(v->text))
		v->text = DEFAULT_VACATION_TEXT;
	v->is_text_generated = v->text[0] != '\0';
}

static bool read_vacation(struct call *c, const json_t *object, struct vacation *v_r)
{
	struct vacation subject = vacation_from_record(NULL), text = subject, html = subject;
	const json_t *is_enabled = json_object_get(object, "isEnabled");
	bool ok = jmap_is_null(is_enabled) || json_is_boolean(is_enabled) ||
	          jmap_refuse_property(c, "isEnabled", "isEnabled must be true or false");

	ok = read_vacation_text(c, object, "subject", &subject, &subject.subject) && ok;
	ok = read_vacation_text(c, object, "textBody", &text, &text.text) && ok;
	ok = read_vacation_text(c, object, "htmlBody", &html, &html.html) && ok;
	*v_r = (struct vacation){
		.is_enabled = json_is_true(is_enabled), .subject = subject.subject, .text = text.text, .html = html.html
	};
	ok = read_vacation_date(c, object, "fromDate", &v_r->start) && ok;
	ok = read_vacation_date(c, object, "toDate", &v_r->end) && ok;
	return ok;
}

/* An end in the past is allowed, as clients send it back with other changes. */
static bool check_vacation(struct call *c, const struct vacation *v)
{
	struct fault why;

	if (!vacation_check(v, 0, &why))
		return jmap_refuse_property(c, "toDate", "%s", why.what);
	if (v->is_enabled && !user_rules_policy(c->backend).allows_vacation)
		return jmap_refuse(c, "forbidden", "this server does not allow out-of-office replies");
	return !v->is_enabled || outbox_has_mta(c->backend->cfg) ||
	       jmap_refuse(c, "forbidden", "this server cannot send mail: its sendmail program is missing");
}

/* ---- storing ---- */

struct vacation_update {
	const char *account;
	struct vacation vacation;
	struct fault why;
	struct completion done;
};

static bool decide_vacation_update(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct vacation_update *u = arg;
	struct account a;

	if (!account_by_id(t, bytes_of(u->account), &a) || a.state == ACCOUNT_DELETED)
		return fault_set(why, FAULT_CLIENT, "the account has been deleted");
	vacation_to_record(&u->vacation, registry_edit(t, RULES_RECORDS, bytes_of(u->account)));
	return true;
}

static void end_vacation_update(void *arg, const struct fault *why)
{
	struct vacation_update *u = arg;

	if (why != NULL)
		u->why = *why;
	completion_signal(&u->done);
}

static bool store_vacation(struct call *c, struct vacation_update *u)
{
	completion_init(&u->done);
	registry_update(decide_vacation_update, end_vacation_update, u);
	completion_wait(&u->done);
	if (u->why.kind == FAULT_NONE)
		return true;
	call_note_cause(c, CAUSE_DIRECTORY);
	return call_fail(c, "serverUnavailable", "the change is not confirmed: %s", u->why.what);
}

/* The registry has no operation ids. A change of the INBOX before and after the update shows a repeated call how far
 * it has come. */
static bool mark_vacation_update(struct call *c, struct call_place place)
{
	const json_t *mark = call_keep(c, json_pack("{ss}", "step", jmap_new_id(c, place, 'V')));

	return jmap_put_record(c, place, "vacation", BYTES_LIT("last-update"), mark, 1);
}

static bool update_vacation(struct call *c, unsigned object, json_t *before, json_t *after)
{
	const struct call_place begun = { object, 0 }, ended = { object, 1 };
	struct vacation_update u = { .account = c->head.user_id };

	if (call_was_done(c, ended) || (json_equal(before, after) && !call_was_done(c, begun)))
		return true;
	if (!read_vacation(c, after, &u.vacation))
		return false;
	complete_vacation_text(&u.vacation, &c->task.arena);
	return check_vacation(c, &u.vacation) && mark_vacation_update(c, begun) && store_vacation(c, &u) &&
	       mark_vacation_update(c, ended);
}

static json_t *create_vacation(struct call *c, unsigned object, json_t *given)
{
	(void)object;
	(void)given;
	(void)jmap_refuse(c, "singleton", "an account has exactly one VacationResponse");
	return NULL;
}

static bool destroy_vacation(struct call *c, unsigned object, json_t *before)
{
	return create_vacation(c, object, before) != NULL;
}

static const struct jmap_property vacation_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL }, { "isEnabled", 0, NULL }, { "fromDate", 0, NULL }, { "toDate", 0, NULL },
	{ "subject", 0, NULL },          { "textBody", 0, NULL },  { "htmlBody", 0, NULL }, { NULL, 0, NULL },
};

const struct jmap_type jmap_vacation_type = {
	.name = "VacationResponse",
	.properties = vacation_properties,
	.list = list_vacation,
	.create = create_vacation,
	.update = update_vacation,
	.destroy = destroy_vacation,
};
