/* alert_mail.c - the text of an alert, and its SMTP transaction. Each recipient gets a separate message, so that a
 * refused address delays no other. */
#include "alert_mail.h"

#include <string.h>

#include "alert_bounces.h"
#include "clock.h"
#include "health_report.h"
#include "health_words.h"
#include "mime_encode.h"
#include "smtp_client.h"
#include "utc.h"

#define MAX_ALERT_SUBJECT 200
#define ALERT_COLUMNS 76

bool alert_mail_is_address(struct bytes text)
{
	const size_t at = bytes_find(text, '@');

	for (size_t i = 0; i < text.n; i++) {
		if (i != at && !ascii_is_alnum(text.p[i]) && strchr(i < at ? ".-_+='" : ".-", text.p[i]) == NULL)
			return false;
	}
	return at > 0 && at + 1 < text.n && text.n <= MAX_ALERT_ADDRESS;
}

bool alert_mail_check_config(const struct config *c, struct fault *why)
{
	struct bytes word;
	size_t count = 0;

	for (; config_word(c, "alert_to", count, &word); count++) {
		if (!alert_mail_is_address(word))
			return config_fault(c, "alert_to", why, "\"%.*s\" is not of the form NAME@DOMAIN, in ASCII",
			                    BYTES_FMT(word));
	}
	if (count > MAX_ALERT_RECIPIENTS)
		return config_fault(c, "alert_to", why, "has more than %d addresses", MAX_ALERT_RECIPIENTS);
	if (count > 0 && config_string(c, "smtp_host") == NULL)
		return config_fault(c, "alert_to", why, "needs smtp_host, such as localhost:25");
	return count == 0 || smtp_client_check_config(c, why);
}

static void write_alert_message(struct buffer *text, struct arena *a, struct bytes from, struct bytes to,
                                const char *id, const char *headline, struct bytes body)
{
	const struct bytes domain = bytes_from(from, bytes_find(from, '@') + 1);
	const struct bytes subject = mime_cut(bytes_of(arena_printf(a, "[%.*s] %s", BYTES_FMT(domain), headline)),
	                                      MAX_ALERT_SUBJECT);
	char date[UTC_TEXT];

	utc_text(clock_wall_s(), "%a, %d %b %Y %H:%M:%S +0000", date);
	buffer_addf(text,
	            "From: Roost <%.*s>\r\nTo: <%.*s>\r\nDate: %s\r\nMessage-ID: <%s>\r\nSubject:", BYTES_FMT(from),
	            BYTES_FMT(to), date, id);
	if (bytes_is_ascii(subject) && strstr(headline, "=?") == NULL)
		buffer_addf(text, " %.*s", BYTES_FMT(subject));
	else
		mime_encode_words(text, subject, "\r\n");
	buffer_add_str(
		text, "\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
		      "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n");
	while (body.n > 0) {
		mime_encode_quoted_printable(text, bytes_cut(&body, '\n'));
		buffer_add_str(text, "\r\n");
	}
}

static bool submit_alert(const struct alert_envelope *e, const char *headline, struct bytes body, struct fault *why)
{
	struct arena a = { 0 };
	struct smtp_client s = { .config = e->config, .arena = &a, .is_cancelled = e->is_cancelled };
	struct buffer text = { 0 };
	struct bytes from, to;
	bool ok;

	if (!config_word(e->config, "alert_to", 0, &from) || !config_word(e->config, "alert_to", e->recipient, &to))
		return fault_set(why, FAULT_TRANSIENT, "alert_to has just been changed");
	write_alert_message(&text, &a, from, to, alert_message_id(e->config, e->recipient, e->is_test, &a), headline,
	                    body);
	ok = (smtp_client_open(&s, ALERT_MAIL_TIMEOUT_MS) &&
	      smtp_client_command(&s, arena_printf(&a, "MAIL FROM:<%.*s>\r\n", BYTES_FMT(from)), 2) &&
	      smtp_client_command(&s, arena_printf(&a, "RCPT TO:<%.*s>\r\n", BYTES_FMT(to)), 2) &&
	      smtp_client_command(&s, "DATA\r\n", 3) && smtp_client_text(&s, buffer_bytes(&text))) ||
	     smtp_client_fault(&s, why);
	smtp_client_close(&s);
	buffer_fini(&text);
	arena_fini(&a);
	return ok;
}

/* The first entry that is added becomes *HEADLINE, unless that is set. */
static void add_announcements(struct buffer *body, const char **headline, const struct alert_list *l, struct health *h,
                              unsigned recipient_bit, enum health_severity announced)
{
	const char *label = announced == HEALTH_OK ? "ENDED" : announced == HEALTH_CRITICAL ? "CRITICAL" : "WARNING";

	HEALTH_EACH (a, l->at, l->count) {
		char since[UTC_TEXT];

		if ((a->unsent & recipient_bit) == 0 || a->announced != announced)
			continue;
		if (*headline == NULL)
			*headline = health_say(h, "%s: %s", label, a->text);
		utc_text(a->since_s, "%Y-%m-%d %H:%M UTC", since);
		buffer_addf(body, "%s: %s\n    It began at %s", label, a->text, since);
		if (announced == HEALTH_OK)
			buffer_addf(body, ", and lasted %s", health_duration(h, a->until_s - a->since_s));
		buffer_add_str(body, ".\n\n");
	}
}

bool alert_mail_send(const struct alert_envelope *e, const struct alert_list *l, struct health *h, struct fault *why)
{
	struct buffer body = { 0 };
	const char *headline = NULL;
	bool ok;

	for (int severity = HEALTH_CRITICAL; severity >= HEALTH_OK; severity--)
		add_announcements(&body, &headline, l, h, 1u << e->recipient, (enum health_severity)severity);
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->is_self)
			buffer_addf(&body, "The current status, as seen by %s:\n\n", health_name(h, d));
	}
	if (h->severity < HEALTH_WARNING)
		buffer_addf(&body, "%s\n", health_headline(h));
	for (size_t i = 0; i < h->problem_count && i < MAX_ALERTS && h->problems[i].severity >= HEALTH_WARNING; i++)
		health_report_problem(&h->problems[i], ALERT_COLUMNS, &body);
	buffer_add_str(&body, "\nRun `roost status` for the details.\n");
	ok = headline == NULL || submit_alert(e, headline, buffer_bytes(&body), why);
	buffer_fini(&body);
	return ok;
}

bool alert_mail_send_test(const struct alert_envelope *e, struct fault *why)
{
	return submit_alert(e, "TEST: Alerts reach this address",
	                    BYTES_LIT("An administrator has run `roost test-alert`.\n"
	                              "This address gets a mail when a problem lasts, and when it has ended.\n"),
	                    why);
}
