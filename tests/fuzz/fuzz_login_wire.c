/* fuzz_login_wire.c - what a frontend sends: a message can be written and read again, and no input is a valid ticket.
 */
#include <stdlib.h>

#include "fuzz.h"
#include "login_ticket.h"
#include "login_wire.h"

static void try_permit(const struct config *config, struct bytes text)
{
	struct permit *p = permit_read(text), *again;
	struct buffer ticket = { 0 };
	struct fault why;

	if (p == NULL)
		return;
	ticket_issue(config, "imap", p, &ticket);
	again = ticket_verify(config, buffer_bytes(&ticket), "imap",
	                      bytes_of(p->user.name != NULL ? p->user.name : p->holder.name), &why);
	FUZZ_CHECK(again != NULL && again->secret == p->secret && again->kind == p->kind);
	buffer_fini(&ticket);
	free(again);
	free(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config *config;
	struct login_message m, again;
	struct buffer text = { 0 };
	struct fault why;

	if (config == NULL)
		config = config_parse(BYTES_LIT("ticket_key: 0123456789abcdef0123456789abcdef\n"), "fuzz", &why);
	if (!login_message_read(bytes_make(data, size), &m))
		return 0;
	login_message_write(&m, &text);
	FUZZ_CHECK(login_message_read(buffer_bytes(&text), &again) && again.id == m.id &&
	           bytes_equal(again.data, m.data));
	FUZZ_CHECK(!login_message_read(bytes_make(text.p, text.n - 1), &again));
	FUZZ_CHECK(ticket_verify(config, m.ticket, "imap", m.user, &why) == NULL);
	try_permit(config, m.detail);
	buffer_fini(&text);
	return 0;
}
