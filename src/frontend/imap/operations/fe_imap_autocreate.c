/* fe_imap_autocreate.c - a user's INBOX at his first login: the frontend chooses the server, as for CREATE, and asks it
 * (XAUTOCREATE); that one makes what the configuration says, unless the directory has the INBOX elsewhere already. It
 * is done before the client's first command, which waits; where it cannot be done that goes on without. */
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_operation.h"
#include "policy.h"

#define PATIENCE_MS 10000

bool fe_autocreate_is_due(struct fe_imap *s)
{
	const struct frontend *fe = fe_imap_frontend(s);
	const struct bytes user = bytes_of(s->user);
	struct place place;

	return config_switch(fe->config, "autocreate") && !auth_is_any_admin(fe->config, user) &&
	       !auth_is_proxy(fe->config, user) && locations_is_ready(fe->locations) &&
	       fe_imap_find_inbox(s, &place) == LOCATIONS_NONE;
}

static void autocreate_write(struct fe_imap *s, struct buffer *to)
{
	(void)s;
	buffer_add_str(to, FE_TAG " XAUTOCREATE\r\n");
}

/* Whatever it says: what is there now shows in the list. */
static void autocreate_tagged(struct fe_imap *s, const struct imap_response *r)
{
	(void)r;
	s->cmd.link = NULL;
	fe_imap_sync_then(s, fe_imap_done);
}

static void autocreate_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	fe_imap_done(s);
}

static void choose_server(struct fe_imap *s)
{
	char server[LOCATIONS_SERVER_MAX];
	struct place place;

	if (fe_imap_find_inbox(s, &place) == LOCATIONS_NONE &&
	    locations_any_server(fe_imap_locations(s), fe_imap_inbox(s), server)) {
		(void)fe_imap_choose(s, server);
		fe_imap_try(s);
	} else {
		fe_imap_done(s);
	}
}

void fe_autocreate_begin(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct fe_operation),
		                                       .write = autocreate_write,
		                                       .tagged = autocreate_tagged,
		                                       .lost = autocreate_lost };

	s->cmd.c = (struct imap_command){ .tag = BYTES_LIT("*"),
		                          .verb = IMAP_XAUTOCREATE,
		                          .row = imap_row(IMAP_XAUTOCREATE) };
	fe_imap_begin(s, PATIENCE_MS);
	(void)fe_operation_begin(s, &kind);
	/* Another frontend may have done it just now. */
	fe_imap_sync_then(s, choose_server);
}
