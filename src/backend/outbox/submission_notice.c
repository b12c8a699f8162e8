/* submission_notice.c - the message that a user gets about recipients that a submission has not reached. It includes
 * the original, because the user may have no other copy. Addresses and replies are free of control characters. */
#include "chars.h"
#include "json_values.h"
#include "mime_encode.h"
#include "submission_private.h"

static const char *reply_for_recipient(const json_t *object, const json_t *recipient)
{
	const json_t *status = json_object_get(json_object_get(object, "deliveryStatus"), json_string_value(recipient));

	return json_string_value(json_object_get(status, "smtpReply"));
}

/* The enhanced status code of REPLY, or the least specific one. */
static struct bytes status_code_of_reply(const char *reply)
{
	const struct bytes rest = bytes_from(bytes_of(reply), 4), code = bytes_sub(rest, 0, bytes_find(rest, ' '));
	size_t dots = 0, digits = 0;

	for (size_t i = 0; i < code.n; i++) {
		dots += code.p[i] == '.';
		digits += ascii_is_digit(code.p[i]);
	}
	return dots == 2 && digits >= 3 && dots + digits == code.n ? code : BYTES_LIT("5.0.0");
}

void submission_notice_write(struct buffer *to, const json_t *job, bool is_recovered, const char *unique,
                             const char *server, struct bytes message, int64_t now)
{
	const json_t *object = json_object_get(job, SUBMISSION_OBJECT), *recipient;
	const json_t *failed = json_object_get(job, SUBMISSION_UNREPORTED);
	const struct bytes sender = submission_sender(object);
	const struct bytes domain = bytes_from(sender, bytes_rfind(sender, '@') + 1);
	const char *encoding = bytes_is_ascii(message) ? "" : "Content-Transfer-Encoding: 8bit\r\n";
	size_t i;

	buffer_add_str(to, "Date: ");
	mime_encode_date(to, now, 0);
	buffer_addf(
		to,
		"\r\nFrom: Mail Delivery System <postmaster@%.*s>\r\nTo: %.*s\r\nSubject: Your message was %snot delivered\r\n"
		"Message-ID: <%s@%.*s>\r\nAuto-Submitted: auto-replied\r\nMIME-Version: 1.0\r\n"
		"Content-Type: multipart/report; report-type=delivery-status;\r\n boundary=\"%s\"\r\n%s\r\n",
		BYTES_FMT(domain), BYTES_FMT(sender), is_recovered ? "perhaps " : "", unique, BYTES_FMT(domain), unique,
		encoding);
	buffer_addf(to,
	            "--%s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\n"
	            "Your message %s delivered to these recipients:\r\n",
	            unique, is_recovered ? "may not have been" : "could not be");
	json_array_foreach (failed, i, recipient)
		buffer_addf(to, "\r\n%s\r\n    %s\r\n", json_string_value(recipient),
		            reply_for_recipient(object, recipient));
	buffer_addf(to, "\r\n--%s\r\nContent-Type: message/delivery-status\r\n\r\nReporting-MTA: dns; %s\r\n", unique,
	            server);
	json_array_foreach (failed, i, recipient) {
		const char *reply = reply_for_recipient(object, recipient);

		buffer_addf(to,
		            "\r\nFinal-Recipient: rfc822; %s\r\nAction: failed\r\nStatus: %.*s\r\n"
		            "Diagnostic-Code: smtp; %s\r\n",
		            json_string_value(recipient), BYTES_FMT(status_code_of_reply(reply)), reply);
	}
	if (message.n > 0) {
		buffer_addf(to, "\r\n--%s\r\nContent-Type: message/rfc822\r\n%s\r\n", unique, encoding);
		buffer_add(to, message);
	}
	buffer_addf(to, "\r\n--%s--\r\n", unique);
}
