/* fe_imap_program.h - the program that a client has named in its ID command, and the capabilities that are hidden from
 * it. Private to frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_PROGRAM_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_PROGRAM_H

#include "buffer.h"
#include "config.h"

struct fe_imap;

struct fe_program {
	char *name; /* owned; printable UTF-8; NULL: it has sent none */
	bool misuses_uidonly;
};

/* The client's ID command has the field KEY with VALUE. */
void fe_program_note(struct fe_imap *s, struct bytes key, struct bytes value);
/* Whether CAPABILITY is neither announced to this client nor enabled for it. */
bool fe_program_hides(const struct fe_imap *s, struct bytes capability);
/* Checks `suppress_capabilities`. */
config_check_fn fe_program_check_config;

#endif
