/* node_line.h - the lines of the extension (docs/internals/formats.md, "MUPDATE") in which a daemon tells the mupdate
 * server where it serves, and others are told so. Pure.
 *
 * Level 2 has one form for members and frontends, XSERVE, with all addresses in one argument (services.h). Level 1 has
 * XJOIN for members and XFRONTEND, with an argument for each service that it knows; it takes no options. */
#ifndef ROOST_MUPDATE_NODE_LINE_H
#define ROOST_MUPDATE_NODE_LINE_H

#include "mupdate_line.h"
#include "services.h"

/* A member or frontend. What is read is borrowed from the line. */
struct node_line {
	struct bytes server; /* empty: a frontend */
	struct bytes name;
	struct services at;
	/* Of a command: a member's last known configuration, empty for a frontend; and at level 2 options
	 * (option_words.h). */
	struct bytes epoch, master, in_sync, options;
	/* Of an untagged line. */
	bool is_up;
};

/* Most arguments of such a command. */
#define NODE_LINE_ARGS_MAX 10

/* The arguments of the command for a mupdate server of LEVEL; *COUNT_R tells how many. They are lent by N and by TEXT,
 * to which the addresses are appended. Returns the command, which lives for ever. */
const char *node_line_command(const struct node_line *n, unsigned level, struct buffer *text,
                              struct bytes args_r[NODE_LINE_ARGS_MAX], size_t *count_r);
/* Append the untagged line for a client of LEVEL. At level 1 another follows where POP3 is served: "* XPOP3 server name
 * address". */
void node_line_write(struct buffer *to, const struct node_line *n, unsigned level);
/* Read such a command or untagged line. False: it is none, by its word or its number of arguments, or an address cannot
 * be read (services.h); *N_R is unset then. */
bool node_line_read(const struct mupdate_line *line, struct node_line *n_r);

/* The addresses that level 1 knows, but for POP3, in its order: of a member or of a frontend. Returns how many. */
#define NODE_ADDRESSES_MAX 4
size_t node_addresses(const struct services *at, bool is_member, struct bytes addresses_r[NODE_ADDRESSES_MAX]);
/* The reverse; all other services become unserved. False: one is too long; *AT_R is unset then. */
bool node_set_addresses(struct services *at_r, bool is_member, const struct bytes *addresses, struct bytes pop3);
/* Whether SERVICE is shown where programs read the addresses of a member or frontend: if it is served, and those of
 * level 1 always. */
bool node_shows(const struct services *at, bool is_member, enum service service);

#endif
