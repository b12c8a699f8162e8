/* fe_lmtp_alias.c - one reply and one operation id for all targets of an alias. */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "fe_lmtp.h"
#include "trace.h"

#define HASHED_MAX (256u << 10) /* bytes of a message; its beginning has the ids that make it unique */
#define REASON_MAX 150          /* bytes of a target's reply that are kept */

struct bytes fe_recipient_rcpt(const struct fe_recipient *r)
{
	return bytes_of(r->alias != NULL ? r->alias : r->address);
}

size_t fe_recipients_of_rcpt(const struct fe_recipient *first, size_t count)
{
	size_t n = 1;

	while (n < count && first[n].shares_rcpt)
		n++;
	return n;
}

static int urgency_of(const struct fe_recipient *r)
{
	return r->reply[0] == '4' ? 2 : r->reply[0] != '2';
}

struct fe_recipient *fe_recipients_verdict(struct fe_recipient *first, size_t count)
{
	struct fe_recipient *worst = first;
	size_t delivered = 0, length;

	for (struct fe_recipient *r = first; r < first + count; r++) {
		delivered += r->reply[0] == '2';
		if (urgency_of(r) > urgency_of(worst))
			worst = r;
	}
	if (delivered > 0 && delivered < count) {
		/* The id is added again when the reply is sent. */
		length = bytes_search(bytes_sub(bytes_of(worst->reply), 0, REASON_MAX), BYTES_LIT(" id="));
		(void)snprintf(worst->reply + length, sizeof(worst->reply) - length,
		               " (%zu of the alias's %zu mailboxes have the message)", delivered, count);
	}
	return worst;
}

void fe_lmtp_repeatable_id(struct bytes from, struct bytes body, char id_r[FRONTEND_ID_SIZE])
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };

	buffer_add_bytes32(&text, from);
	buffer_add_u64le(&text, body.n);
	buffer_add(&text, bytes_sub(body, 0, HASHED_MAX));
	if (EVP_Digest(text.p, text.n, digest, NULL, EVP_sha256(), NULL) != 1)
		abort();
	buffer_fini(&text);
	trace_id_write(digest, id_r);
}
