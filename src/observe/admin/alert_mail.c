/* alert_mail.c - the header of an alert, and its SMTP transaction. Each recipient gets a separate message, so that a
 * refused address delays no other. */
#include "alert_mail.h"

#include <string.h>

#include "alert_bounces.h"
#include "alert_text.h"
#include "clock.h"
#include "event_history.h"
#include "mime_encode.h"
#include "registry.h"
#include "smtp_client.h"
#include "utc.h"

#define MAX_ALERT_SUBJECT 200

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
                                const char *id, const struct alert_text *alert)
{
	const char *headline = alert->subject;
	struct bytes body = buffer_bytes(&alert->body);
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
	if (alert->kinds[0] != '\0')
		buffer_addf(text, "\r\nRoost-Problems: %s", alert->kinds);
	/* With this field, the filter passes the mail even while the virus scanner is down. */
	buffer_add_str(text, "\r\nX-Roost-Alert: yes");
	buffer_add_str(
		text, "\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
		      "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n");
	while (body.n > 0) {
		mime_encode_quoted_printable(text, bytes_cut(&body, '\n'));
		buffer_add_str(text, "\r\n");
	}
}

static bool submit_alert(const struct alert_envelope *e, const struct alert_text *alert, struct fault *why)
{
	struct arena a = { 0 };
	struct smtp_client s = { .config = e->config, .arena = &a, .is_cancelled = e->is_cancelled };
	struct buffer text = { 0 };
	struct bytes from, to;
	bool ok;

	if (!config_word(e->config, "alert_to", 0, &from) || !config_word(e->config, "alert_to", e->recipient, &to))
		return fault_set(why, FAULT_TRANSIENT, "alert_to has just been changed");
	write_alert_message(&text, &a, from, to, alert_message_id(e->config, e->recipient, e->is_test, &a), alert);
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

/* The takeover may precede the first check that finds the loss, if the sender was lost too. */
bool alert_mail_send(const struct alert_envelope *e, const struct alert_list *l, struct health *h, struct fault *why)
{
	const unsigned recipient_bit = 1u << e->recipient;
	const int64_t lost_s = alert_text_queue_lost_s(l, recipient_bit);
	struct alert_takeovers takeovers = { .since_s = lost_s - (int64_t)config_number(e->config, "alert_delay_s") };
	json_t *counts = NULL;
	struct alert_text text;
	bool ok;

	if (takeovers.since_s > 0) {
		struct registry_txn *t = registry_read();

		takeovers.counts = counts = event_history_takeovers(t, (uint64_t)takeovers.since_s * 1000000);
		registry_end(&t);
	}
	text = alert_text_write(l, recipient_bit, h, &takeovers);
	ok = text.subject == NULL || submit_alert(e, &text, why);
	buffer_fini(&text.body);
	json_decref(counts);
	return ok;
}

bool alert_mail_send_test(const struct alert_envelope *e, struct fault *why)
{
	struct alert_text text = { .subject = "TEST: Alerts reach this address", .kinds = "" };
	bool ok;

	buffer_add_str(&text.body, "An administrator has run `roost test-alert`.\n"
	                           "This address gets a mail when a problem lasts, and when it has ended.\n");
	ok = submit_alert(e, &text, why);
	buffer_fini(&text.body);
	return ok;
}
