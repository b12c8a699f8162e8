/* event_json.c - an event as a flat object for a webhook, or as a LogRecord of OTLP with the same parameters as
 * attributes. Events and fields that RFC 5423 has a name for get that name; the others get the vendor's prefix. */
#include "events_private.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "json.h"
#include "names.h"
#include "net_address.h"
#include "percent.h"
#include "utc.h"
#include "version.h"

#define EVENT_VALUE_MAX 8192

struct renaming {
	const char *in_log, *sent;
};

static const struct renaming event_names[] = {
	{ "mail.message.delivered", "MessageNew" },
	{ "mail.message.filed", "MessageNew" },
	{ "mail.message.returned", "MessageNew" },
	{ "mail.message.appended", "MessageAppend" },
	{ "mail.message.copied", "MessageAppend" },
	{ "mail.message.restored", "MessageAppend" },
	{ "mail.message.expunged", "MessageExpunge" },
	{ "mail.mailbox.created", "MailboxCreate" },
	{ "mail.mailbox.renamed", "MailboxRename" },
	{ "mail.mailbox.deleted", "MailboxDelete" },
	{ "imap.mailbox.subscribed", "MailboxSubscribe" },
	{ "imap.mailbox.unsubscribed", "MailboxUnSubscribe" },
	{ "imap.message.read", "MessageRead" },
	{ "imap.message.trashed", "MessageTrash" },
	{ "imap.flags.set", "FlagsSet" },
	{ "imap.flags.cleared", "FlagsClear" },
	{ "imap.flags.replaced", EVENT_VENDOR "FlagsReplace" },
	{ "imap.quota.set", "QuotaChange" },
	{ "backend.quota.exceeded", "QuotaExceed" },
	{ "login.session.began", "Login" },
	{ "login.session.ended", "Logout" },
	{ NULL, NULL },
};

static const struct renaming parameter_names[] = {
	{ "user", "user" },
	{ "admin", "admin" },
	{ "protocol", "service" },
	{ "size", "messageSize" },
	{ "uidnext", "uidnext" },
	{ "flags", "flagNames" },
	{ "max_kb", "diskQuota" },
	{ "max_messages", "maxMessages" },
	{ NULL, NULL },
};

struct event_writer {
	enum event_form form;
	const struct event *e;
	struct buffer *to;
};

static const char *renamed(const struct renaming *r, const char *in_log)
{
	while (r->in_log != NULL && strcmp(r->in_log, in_log) != 0)
		r++;
	return r->sent;
}

const char *event_standard_name(const char *log_name)
{
	return renamed(event_names, log_name);
}

bool event_is_standard(const char *pattern)
{
	const struct renaming *r = event_names;

	while (r->sent != NULL && fnmatch(pattern, r->sent, 0) != 0)
		r++;
	return r->sent != NULL;
}

static void put_value(struct buffer *to, const struct log_field *f, const char *quote_of_integers)
{
	if (f->type == LOG_FIELD_TEXT)
		json_add_text(to, bytes_sub(f->text, 0, EVENT_VALUE_MAX));
	else if (f->type == LOG_FIELD_SECONDS)
		buffer_addf(to, "%.6f", (double)f->u64 / 1e9);
	else if (f->type == LOG_FIELD_I64)
		buffer_addf(to, "%s%lld%s", quote_of_integers, (long long)f->u64, quote_of_integers);
	else
		buffer_addf(to, "%s%llu%s", quote_of_integers, (unsigned long long)f->u64, quote_of_integers);
}

/* An empty text is left out. */
static void put_parameter(const struct event_writer *w, struct log_field f)
{
	/* OTLP's integers are signed: a larger one would have the whole batch refused. */
	bool is_text = f.type == LOG_FIELD_TEXT || (f.type == LOG_FIELD_U64 && f.u64 > INT64_MAX);

	if (f.type == LOG_FIELD_TEXT && f.text.n == 0)
		return;
	if (w->form == EVENT_WEBHOOK) {
		json_key(w->to, f.key);
		put_value(w->to, &f, "");
		return;
	}
	json_sep(w->to);
	buffer_addf(w->to, "{\"key\":\"%s\",\"value\":{\"%sValue\":", f.key,
	            is_text                       ? "string"
	            : f.type == LOG_FIELD_SECONDS ? "double"
	                                          : "int");
	put_value(w->to, &f, "\"");
	buffer_add_str(w->to, "}}");
}

/* Zero if E lacks it. */
static struct log_field field_of(const struct event *e, const char *key)
{
	const struct log_field *f = e->fields;

	while (f->key != NULL && strcmp(f->key, key) != 0)
		f++;
	return *f;
}

/* The IMAP URL (RFC 5092) by which an administrator finds the mailbox INTERNAL, or a message in it. 0: left out. */
static void put_url(const struct event_writer *w, const char *key, struct bytes internal, uint64_t uidvalidity,
                    uint64_t uid)
{
	struct buffer name = { 0 }, url = { 0 };
	struct names names;

	if (internal.n == 0 || w->e->origin->server == NULL)
		return;
	names = names_of(w->e->config, BYTES_NONE, true);
	names.is_utf8 = true;
	names_to_external(&names, internal, &name);
	buffer_addf(&url, "imap://%s/", w->e->origin->server);
	percent_encode(&url, buffer_bytes(&name), "-._~/@");
	if (uidvalidity != 0)
		buffer_addf(&url, ";UIDVALIDITY=%llu", (unsigned long long)uidvalidity);
	if (uid != 0)
		buffer_addf(&url, "/;UID=%llu", (unsigned long long)uid);
	put_parameter(w, LOG_BYTES(key, buffer_bytes(&url)));
	buffer_fini(&name);
	buffer_fini(&url);
}

static void put_mailbox(const struct event_writer *w)
{
	struct bytes mailbox = field_of(w->e, "mbox").text;
	struct log_field uid = field_of(w->e, "uid");
	uint64_t uidvalidity = field_of(w->e, "uidvalidity").u64;
	char digits[24];

	put_url(w, "uri", mailbox.n > 0 ? mailbox : field_of(w->e, "root").text, uidvalidity, uid.u64);
	put_url(w, "mailboxID", mailbox, uidvalidity, 0);
	put_url(w, "oldMailboxID", field_of(w->e, "old_mbox").text, field_of(w->e, "old_uidvalidity").u64, 0);
	(void)snprintf(digits, sizeof(digits), "%llu", (unsigned long long)uid.u64);
	put_parameter(w, LOG_BYTES("uidset", uid.u64 != 0 ? bytes_of(digits) : field_of(w->e, "uids").text));
}

static void put_client(const struct event_writer *w)
{
	struct bytes client = field_of(w->e, "client").text;
	uint64_t port;

	if (!bytes_to_u64(bytes_from(client, bytes_rfind(client, ':') + 1), UINT16_MAX, &port))
		return;
	put_parameter(w, LOG_BYTES("clientIP", net_address_host(client)));
	put_parameter(w, LOG_U64("clientPort", port));
}

static void put_parameters(const struct event_writer *w)
{
	const struct event *e = w->e;
	bool is_standard = event_standard_name(e->log_name) != NULL;

	if (is_standard) {
		put_mailbox(w);
		put_client(w);
	}
	put_parameter(w, LOG_STR(EVENT_VENDOR "eventId", e->id));
	put_parameter(w, LOG_STR(EVENT_VENDOR "logEvent", e->log_name));
	if (field_of(e, "partition").key == NULL)
		put_parameter(w, LOG_STR(EVENT_VENDOR "partition", log_partition()));
	for (const struct log_field *f = e->fields; f->key != NULL; f++) {
		struct log_field sent = *f;
		char own[64];

		(void)snprintf(own, sizeof(own), EVENT_VENDOR "%s", f->key);
		if (!is_standard || (sent.key = renamed(parameter_names, f->key)) == NULL)
			sent.key = own;
		put_parameter(w, sent);
	}
}

static void put_for_webhook(const struct event_writer *w)
{
	char time[UTC_TEXT];

	utc_text(w->e->time_us / 1000000, "%Y-%m-%dT%H:%M:%S", time);
	buffer_addf(w->to, "{\"event\":\"%s\",\"timestamp\":\"%s.%03dZ\"", w->e->name, time,
	            (int)(w->e->time_us / 1000 % 1000));
	put_parameters(w);
	put_parameter(w, LOG_STR(EVENT_VENDOR "logLevel", log_level_name(w->e->level)));
	put_parameter(w, LOG_STR(EVENT_VENDOR "daemon", w->e->origin->member));
	buffer_add_u8(w->to, '}');
}

/* Body and event.name repeat the name, for collectors that do not know eventName. */
static void put_for_otlp(const struct event_writer *w)
{
	static const unsigned severities[] = { [LOG_ERROR] = 17, [LOG_WARNING] = 13, [LOG_INFO] = 9, [LOG_DEBUG] = 5 };
	const struct event *e = w->e;

	buffer_addf(w->to, "{\"timeUnixNano\":\"%lld000\",\"observedTimeUnixNano\":\"%lld000\"", (long long)e->time_us,
	            (long long)e->time_us);
	json_key_u64(w->to, "severityNumber", severities[e->level]);
	json_key_string(w->to, "severityText", bytes_of(log_level_name(e->level)));
	buffer_addf(w->to, ",\"eventName\":\"%s\",\"body\":{\"stringValue\":\"%s\"},\"attributes\":[", e->name,
	            e->name);
	put_parameter(w, LOG_STR("event.name", e->name));
	put_parameters(w);
	buffer_add_str(w->to, "]}");
}

void event_json(enum event_form form, const struct event *e, struct buffer *to)
{
	const struct event_writer w = { form, e, to };

	(form == EVENT_WEBHOOK ? put_for_webhook : put_for_otlp)(&w);
}

static void put_resource(const struct event_origin *origin, struct buffer *to)
{
	const struct event_writer w = { .form = EVENT_OTLP, .to = to };
	char host[NET_HOST_MAX] = "";

	(void)gethostname(host, sizeof(host) - 1);
	put_parameter(&w, LOG_STR("service.name", "roost"));
	put_parameter(&w, LOG_STR("service.version", roost_version));
	put_parameter(&w, LOG_STR("service.instance.id", origin->member));
	put_parameter(&w, LOG_STR("host.name", host));
	put_parameter(&w, LOG_I64("process.pid", getpid()));
	put_parameter(&w, LOG_STR("roost.role", origin->role));
	put_parameter(&w, LOG_STR("roost.server", origin->server));
}

void event_json_batch(enum event_form form, const struct event_origin *origin, struct bytes events, struct buffer *to)
{
	if (form == EVENT_OTLP) {
		buffer_add_str(to, "{\"resourceLogs\":[{\"resource\":{\"attributes\":[");
		put_resource(origin, to);
		buffer_add_str(to, "]},\"scopeLogs\":[{\"scope\":{\"name\":\"roost\"},\"logRecords\":");
	}
	buffer_add_u8(to, '[');
	buffer_add(to, events);
	buffer_add_str(to, form == EVENT_OTLP ? "]}]}]}" : "]");
}
