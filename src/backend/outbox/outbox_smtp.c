/* outbox_smtp.c - the mail transaction that sends one message of the outbox to smtp_host. */
#include <string.h>

#include "clock.h"
#include "dsn_parameters.h"
#include "json_values.h"
#include "mime.h"
#include "outbox_private.h"
#include "postfix_ident.h"
#include "smtp_client.h"
#include "utf8.h"

#define SMTP_CLOSING 421
#define SMTP_RECIPIENTS_PER_TIMEOUT 100 /* each takes a round trip */

/* ADDRESS is an object of a JMAP envelope, or NULL. */
static const char *offered_dsn_parameters(const struct smtp_client *s, const json_t *address)
{
	const char *text = s->offers_dsn ? dsn_parameters(address, s->arena) : NULL;

	return text != NULL ? text : "";
}

static const json_t *recipient_in_envelope(const struct outgoing *mail, size_t index)
{
	const json_t *all = json_object_get(mail->envelope, "rcptTo");

	/* The job has the same order, but lacks the recipients that are repeated or done. */
	for (size_t i = index; i < json_array_size(all); i++) {
		if (bytes_equal(json_get_bytes(json_array_get(all, i), "email"), mail->job->recipients[index]))
			return json_array_get(all, i);
	}
	return NULL;
}

static bool is_utf8_header(struct bytes header)
{
	size_t n;

	while (header.n > 0 && (n = utf8_valid(header)) > 0)
		header = bytes_from(header, n);
	return header.n == 0;
}

/* What a reply of the class 5xx is about. */
enum smtp_refusal {
	REFUSAL_OF_HOST, /* or of its login, or the server's configuration */
	REFUSAL_OF_MAIL, /* of the message or one of its addresses */
	REFUSAL_UNCLEAR,
};

/* The standard texts of Postfix, Exim and Sendmail. */
static bool has_text_about_host(struct bytes reply)
{
	static const char *const texts[] = { "relay access denied",    "relay not permitted",   "relaying denied",
		                             "client host rejected",   "helo command rejected", "not logged in",
		                             "authentication required" };

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (bytes_search_lower(reply, bytes_of(texts[i])) < reply.n)
			return true;
	}
	return false;
}

/* MTAs delay the refusal of a host until RCPT, and may give it the same codes as a policy about the recipient: 5.7.1,
 * or a bare 550 in Exim. A server that has read the text has admitted this host. */
static enum smtp_refusal classify_smtp_refusal(const struct smtp_client *s)
{
	struct bytes rest = bytes_of(s->reply);
	const struct bytes code = bytes_cut(&rest, ' ');
	const struct bytes status = bytes_cut(&rest, ' ');

	if (bytes_has_word(BYTES_LIT("502 503 521 530 534 535 538"), code))
		return REFUSAL_OF_HOST;
	if (bytes_has_word(BYTES_LIT("5.3.1 5.3.2 5.3.5 5.7.8 5.7.9 5.7.10 5.7.11 5.7.25"), status))
		return REFUSAL_OF_HOST;
	if (s->has_sent_all)
		return REFUSAL_OF_MAIL;
	/* The subjects of RFC 3463 for an address, a mailbox and the content. */
	if (bytes_has_word(BYTES_LIT("5.1. 5.2. 5.6."), bytes_sub(status, 0, 4)))
		return REFUSAL_OF_MAIL;
	/* The syntax of an address, the size, a parameter, and a domain without mail. */
	if (bytes_has_word(BYTES_LIT("501 552 555 556"), code) && !bytes_starts(status, BYTES_LIT("5.7.")))
		return REFUSAL_OF_MAIL;
	if (bytes_equal_str(status, "5.3.4"))
		return REFUSAL_OF_MAIL;
	if (has_text_about_host(bytes_of(s->reply)))
		return REFUSAL_OF_HOST;
	/* Without an enhanced status, this is how a server reports an unknown address. */
	return bytes_starts(status, BYTES_LIT("5.")) ? REFUSAL_UNCLEAR : REFUSAL_OF_MAIL;
}

static enum attempt attempt_of_smtp_refusal(const struct smtp_client *s, const struct outgoing *mail)
{
	enum smtp_refusal refusal;

	if (s->code < 500)
		return ATTEMPT_LATER;
	refusal = classify_smtp_refusal(s);
	if (refusal == REFUSAL_UNCLEAR)
		return mail->ends_if_unclear ? ATTEMPT_REFUSED : ATTEMPT_LATER;
	return refusal == REFUSAL_OF_MAIL ? ATTEMPT_REFUSED : ATTEMPT_LATER;
}

/* Whether the message can be sent. */
static bool send_smtp_recipients(struct smtp_client *s, const struct outgoing *mail, const char *const *to)
{
	const uint64_t timeout_ms = config_number(s->config, "outbox_timeout_s") * 1000;
	bool has_any = false;

	for (size_t i = 0; i < mail->job->recipient_count; i++) {
		const char *dsn = offered_dsn_parameters(s, recipient_in_envelope(mail, i));
		const bool is_accepted =
			smtp_client_command(s, arena_printf(s->arena, "RCPT TO:<%s>%s\r\n", to[i], dsn), 2);

		if (!is_accepted && (mail->results == NULL || s->code < 400 || s->code == SMTP_CLOSING))
			return false;
		if (mail->results != NULL)
			mail->results[i] = (struct recipient_result){ is_accepted ? ATTEMPT_DONE
				                                                  : attempt_of_smtp_refusal(s, mail),
				                                      arena_str(s->arena, bytes_of(s->reply)) };
		has_any = has_any || is_accepted;
		if ((i + 1) % SMTP_RECIPIENTS_PER_TIMEOUT == 0)
			client_stream_set_deadline(s->stream, clock_mono_ms() + timeout_ms);
	}
	return has_any;
}

/* What a server does not offer is not declared: most of those take the message all the same, and the others refuse it.
 * Nor is a header in another charset, as the message could then be relayed only to servers with SMTPUTF8. */
static bool send_smtp_envelope(struct smtp_client *s, const struct outgoing *mail)
{
	const struct outbox_job *job = mail->job;
	const struct bytes header = mime_header_of(mail->message);
	const char *sender = outbox_envelope_path(s->arena, job->sender);
	const char **to = arena_array(s->arena, job->recipient_count, sizeof(*to));
	bool is_utf8 = !bytes_is_ascii(bytes_of(sender)) || (!bytes_is_ascii(header) && is_utf8_header(header));
	bool ok;

	for (size_t i = 0; i < job->recipient_count; i++) {
		to[i] = outbox_envelope_path(s->arena, job->recipients[i]);
		is_utf8 = is_utf8 || !bytes_is_ascii(bytes_of(to[i]));
	}
	ok = smtp_client_command(s,
	                         arena_printf(s->arena, "MAIL FROM:<%s>%s%s%s\r\n", sender,
	                                      offered_dsn_parameters(s, json_object_get(mail->envelope, "mailFrom")),
	                                      s->offers_8bitmime && !bytes_is_ascii(mail->message) ? " BODY=8BITMIME"
	                                                                                           : "",
	                                      s->offers_smtputf8 && is_utf8 ? " SMTPUTF8" : ""),
	                         2);
	return ok && send_smtp_recipients(s, mail, to);
}

/* This lets `roost queue` and `roost trace` find the message by its user. The server may refuse it. */
static bool send_smtp_ident(struct smtp_client *s, const struct outgoing *mail)
{
	const char *ident = postfix_ident_write(s->arena, (struct postfix_ident){ mail->trace_id, mail->user });

	if (!s->offers_ident || mail->user.n == 0 || ident == NULL ||
	    smtp_client_command(s, arena_printf(s->arena, "XFORWARD IDENT=%s\r\n", ident), 2))
		return true;
	if (s->code < 500)
		return false;
	s->refusal[0] = '\0';
	return true;
}

static bool send_smtp_message(struct smtp_client *s, const struct outgoing *mail)
{
	if (!send_smtp_ident(s, mail) || !send_smtp_envelope(s, mail) || !smtp_client_command(s, "DATA\r\n", 3))
		return false;
	if (mail->may_send(mail->arg))
		return smtp_client_text(s, mail->message);
	s->problem = "the journal takes no entry";
	return false;
}

static enum attempt explain_smtp_failure(const struct smtp_client *s, const struct outgoing *mail, struct fault *why)
{
	(void)smtp_client_fault(s, why);
	return s->code >= 400 || !s->has_sent_all ? attempt_of_smtp_refusal(s, mail) : ATTEMPT_UNKNOWN;
}

/* The failure of a message applies to each recipient that was not refused before. */
static void fail_smtp_recipients(const struct smtp_client *s, const struct outgoing *mail, enum attempt result)
{
	const char *reply = s->code >= 400 ? arena_str(s->arena, bytes_of(s->reply)) : NULL;

	for (size_t i = 0; mail->results != NULL && i < mail->job->recipient_count; i++) {
		if (mail->results[i].attempt == ATTEMPT_DONE)
			mail->results[i] = (struct recipient_result){ result, reply };
	}
}

enum attempt outbox_send_by_smtp(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	struct smtp_client s = { .config = o->backend->cfg, .arena = a, .is_cancelled = &o->is_broken_off };
	enum attempt result = ATTEMPT_DONE;

	if (!smtp_client_open(&s, config_number(s.config, "outbox_timeout_s") * 1000) || !send_smtp_message(&s, mail)) {
		result = explain_smtp_failure(&s, mail, why);
		fail_smtp_recipients(&s, mail, result);
	} else if (s.refusal[0] != '\0') {
		(void)smtp_client_fault(&s, why); /* of some recipients */
	}
	smtp_client_close(&s);
	return result;
}
