/* fe_imap_auth.h - who the client is, and what it is offered. Private to frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_AUTH_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_AUTH_H

#include "login.h"

struct fe_imap;

/* The client's login. What comes of it is the session's: its user, names and rights. */
struct fe_auth {
	struct login login;
	struct identity identity; /* of the login at hand */
	char *tag;                /* of its command; owned */
	char *account;            /* as in struct identity; owned */
	char *authcid;            /* of the login in force; owned */
	bool is_reading;          /* the client's next line is its answer to a challenge */
	bool is_waiting;          /* the result is awaited: nothing is read meanwhile */
	bool suits_jmap;          /* the login in force would also open a JMAP account */
	uint64_t own_until_ms;    /* the user has logged in himself: backends are told until then */
	uint64_t told_version;    /* of the capabilities that it was told */
};

void fe_auth_init(struct fe_imap *s);
void fe_auth_fini(struct fe_imap *s);
/* The client's answer to a challenge came, without its line end. */
void fe_auth_line(struct fe_imap *s, struct bytes line);

/* "CAPABILITY ..." of the present state, without an end of line; and a line of it for the client. */
void fe_auth_write_capability(struct fe_imap *s, struct buffer *out);
void fe_auth_tell_capabilities(struct fe_imap *s);

#endif
