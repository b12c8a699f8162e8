/* fe_lmtp_alias.c - one reply for all targets of an alias, and an operation id that outlasts the MTA's attempts. */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "account.h"
#include "fe_lmtp.h"
#include "registry.h"
#include "trace.h"

#define SHA256_MAX_BODY (64u << 10) /* bytes; the rest of a message gets a faster hash */
#define REASON_MAX 150              /* bytes of a target's reply that are kept */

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

bool fe_recipient_is_outdated(const struct fe_recipient *r)
{
	struct registry_txn *t;
	struct account account;
	bool is_outdated;

	if (r->account == NULL)
		return false;
	t = registry_read();
	is_outdated = !account_by_id(t, bytes_of(r->account), &account) || account.state == ACCOUNT_DELETED ||
	              strcmp(account.name, r->user) != 0;
	registry_end(&t);
	return is_outdated;
}

static bool may_matter_to_scripts(const struct fe_recipient *r)
{
	return r->alias != NULL || strchr(r->address, '+') != NULL;
}

/* The id covers as few recipients as possible, because the MTA repeats only those that have failed. It needs aliases
 * and details, since a script that discards the message for one of them may keep it for another. But an alias with
 * several targets is repeated even for the targets that have the message, so its id must not depend on other RCPTs. */
void fe_lmtp_repeatable_id(struct bytes from, const struct fe_recipient *recipients, size_t count, struct bytes body,
                           bool is_unique, char id[FRONTEND_ID_SIZE])
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };
	bool has_shared_rcpt;

	for (size_t i = 1; i < count; i++) {
		if (recipients[i].shares_rcpt && !recipients[i - 1].shares_rcpt)
			buffer_add_bytes32(&text, fe_recipient_rcpt(&recipients[i]));
	}
	has_shared_rcpt = text.n > 0;
	if (!has_shared_rcpt && !is_unique)
		return;
	for (size_t i = 0; !has_shared_rcpt && i < count; i++) {
		if (may_matter_to_scripts(&recipients[i]))
			buffer_add_bytes32(&text, fe_recipient_rcpt(&recipients[i]));
	}
	buffer_add_bytes32(&text, from);
	buffer_add_bytes32(&text, bytes_sub(body, 0, SHA256_MAX_BODY));
	buffer_add_u64le(&text, XXH3_64bits(body.p, body.n));
	if (EVP_Digest(text.p, text.n, digest, NULL, EVP_sha256(), NULL) != 1)
		abort();
	buffer_fini(&text);
	trace_id_write(digest, id);
}
