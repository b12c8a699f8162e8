/* managesieve_command.h - the commands of ManageSieve (RFC 5804 section 2). Pure. */
#ifndef ROOST_MANAGESIEVE_MANAGESIEVE_COMMAND_H
#define ROOST_MANAGESIEVE_MANAGESIEVE_COMMAND_H

#include "fault.h"
#include "managesieve_wire.h"

/* Bytes of a script's name. */
#define MANAGESIEVE_NAME_MAX 399

enum managesieve_verb {
	MANAGESIEVE_AUTHENTICATE,
	MANAGESIEVE_STARTTLS,
	MANAGESIEVE_CAPABILITY,
	MANAGESIEVE_NOOP,
	MANAGESIEVE_LOGOUT,
	MANAGESIEVE_UNAUTHENTICATE,
	MANAGESIEVE_HAVESPACE,
	MANAGESIEVE_CHECKSCRIPT,
	MANAGESIEVE_LISTSCRIPTS,
	MANAGESIEVE_GETSCRIPT,
	MANAGESIEVE_PUTSCRIPT,
	MANAGESIEVE_SETACTIVE,
	MANAGESIEVE_DELETESCRIPT,
	MANAGESIEVE_RENAMESCRIPT,
	MANAGESIEVE_XAUTOCREATE, /* these two: docs/internals/formats.md */
	MANAGESIEVE_XOPERATION,
};

enum managesieve_trait {
	MANAGESIEVE_T_BEFORE = 1 << 0, /* legal only before the login */
	MANAGESIEVE_T_AFTER = 1 << 1,  /* only after it */
	MANAGESIEVE_T_CHANGES = 1 << 2,
	MANAGESIEVE_T_INTERNAL = 1 << 3, /* of a frontend to a backend */
};

struct managesieve_command {
	enum managesieve_verb verb;
	const char *name; /* fixed text */
	unsigned traits;
	struct bytes args[2]; /* in their order; names of scripts are valid */
	size_t count;
	uint64_t number; /* the value of the argument that is one; 32 bits */
};

/* LINE is complete (managesieve_frame()). *CMD_R borrows from it and from A. False with WHY. */
bool managesieve_command_parse(struct bytes line, struct arena *a, struct managesieve_command *cmd_r,
                               struct fault *why);
/* Section 1.6. */
bool managesieve_is_name(struct bytes name);

#endif
