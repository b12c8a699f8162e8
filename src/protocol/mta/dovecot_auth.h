/* dovecot_auth.h - the client's commands in Dovecot's authentication protocol, version 1. A command is one line of
 * fields that are separated by tabs. Pure. */
#ifndef ROOST_MTA_DOVECOT_AUTH_H
#define ROOST_MTA_DOVECOT_AUTH_H

#include "buffer.h"

#define DOVECOT_AUTH_MAX_LINE 16384 /* bytes, with the LF */

enum dovecot_auth_verb { DOVECOT_VERSION, DOVECOT_CPID, DOVECOT_AUTH, DOVECOT_CONT, DOVECOT_CANCEL };

/* The bytes are borrowed from the line. They are not unescaped, since no valid value needs an escape. */
struct dovecot_auth_command {
	enum dovecot_auth_verb verb;
	uint64_t major, minor;  /* VERSION */
	uint64_t id;            /* AUTH, CONT, CANCEL */
	struct bytes mechanism; /* AUTH */
	struct bytes client;    /* AUTH: "rip", the IP address of the MTA's client; may be empty */
	struct bytes response;  /* AUTH, CONT: base64; may be empty */
};

/* LINE is without its LF. False: it is not one of these commands. Unknown parameters are ignored. */
bool dovecot_auth_parse(struct bytes line, struct dovecot_auth_command *command_r);
/* Append a tab and "NAME=VALUE", with VALUE escaped. */
void dovecot_auth_write_parameter(struct buffer *to, const char *name, struct bytes value);

#endif
