/* fe_lmtp_alias.c - the joint reply for all targets of an alias that the MTA has not split. */
#include <stdio.h>
#include <string.h>

#include "account.h"
#include "fe_lmtp.h"
#include "registry.h"

#define REASON_MAX 150 /* bytes of a target's reply that are kept */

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
	if (urgency_of(worst) == 0)
		return worst;
	/* The id is added again when the reply is sent. */
	length = bytes_search(bytes_sub(bytes_of(worst->reply), 0, REASON_MAX), BYTES_LIT(" id="));
	if (delivered > 0)
		(void)snprintf(worst->reply + length, sizeof(worst->reply) - length,
		               " (%zu of the alias's %zu mailboxes have the message)", delivered, count);
	else if (worst->is_split)
		(void)snprintf(worst->reply + length, sizeof(worst->reply) - length,
		               " (this concerns only one of the alias's mailboxes)");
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
