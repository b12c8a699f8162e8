/* sieve_reject.c - the mail that carries the reason of a reject (RFC 5429 section 2.2.1, RFC 8098). */
#include "sieve_run_private.h"
#include "utf8.h"

#define REPLY_REASON_MAX 190 /* bytes that a frontend passes on in an LMTP reply */
#define ORIGINAL_ID_MAX 900

static void write_disposition(struct sieve_state *r, struct buffer *to, struct bytes recipient)
{
	const struct bytes id = sieve_first_text(r, BYTES_LIT("Message-ID"));
	const bool is_ascii = bytes_is_ascii(recipient);

	buffer_addf(to, "Content-Type: message/%sdisposition-notification\r\n", is_ascii ? "" : "global-");
	buffer_add_str(to, is_ascii ? "\r\n" : "Content-Transfer-Encoding: 8bit\r\n\r\n");
	buffer_addf(to, "Final-Recipient: %s; %.*s\r\n", is_ascii ? "rfc822" : "utf-8", BYTES_FMT(recipient));
	if (id.n > 0 && id.n <= ORIGINAL_ID_MAX && bytes_is_ascii(id) && utf8_is_printable(id))
		buffer_addf(to, "Original-Message-ID: %.*s\r\n", BYTES_FMT(id));
	buffer_add_str(to, "Disposition: automatic-action/MDN-sent-automatically; deleted\r\n");
}

/* The message itself is not returned: its sender may be forged. */
static struct bytes compose_notice(struct sieve_state *r, struct bytes reason)
{
	const struct bytes recipient = sieve_is_address(r->in->recipient) ? r->in->recipient : r->in->address;
	const struct bytes boundary = bytes_sub(r->in->unique, 0, bytes_find(r->in->unique, '@'));
	struct buffer b = { 0 }, text = { 0 };

	buffer_add_str(&text, "Rejected: ");
	buffer_add(&text, sieve_first_text(r, BYTES_LIT("Subject")));
	sieve_write_origin(r, &b, recipient, buffer_bytes(&text));
	buffer_addf(&b, "To: %.*s\r\n", BYTES_FMT(r->in->sender));
	buffer_add_str(&b, "Auto-Submitted: auto-replied\r\nX-Auto-Response-Suppress: All\r\n"
	                   "Content-Type: multipart/report; report-type=disposition-notification;\r\n");
	buffer_addf(&b, " boundary=\"=_%.*s\"\r\n\r\n--=_%.*s\r\n", BYTES_FMT(boundary), BYTES_FMT(boundary));
	buffer_clear(&text);
	buffer_addf(&text, "Your message to %.*s was rejected by the recipient's mail filter:\r\n\r\n",
	            BYTES_FMT(recipient));
	buffer_add(&text, reason);
	sieve_write_text(&b, buffer_bytes(&text));
	buffer_addf(&b, "\r\n--=_%.*s\r\n", BYTES_FMT(boundary));
	write_disposition(r, &b, recipient);
	buffer_addf(&b, "\r\n--=_%.*s--\r\n", BYTES_FMT(boundary));
	buffer_fini(&text);
	return sieve_settle(r, &b);
}

void sieve_add_notice(struct sieve_state *r, struct sieve_action *rejection)
{
	const struct bytes reason = bytes_trim(rejection->text);

	if ((bytes_is_ascii(reason) && reason.n <= REPLY_REASON_MAX) || !sieve_is_address(r->in->sender) ||
	    sieve_is_auto_submitted(r))
		return;
	rejection->notice = compose_notice(r, reason);
	rejection->sender = BYTES_LIT("");
	rejection->recipients = &r->in->sender;
	rejection->recipient_count = 1;
}
