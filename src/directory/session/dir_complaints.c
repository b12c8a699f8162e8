/* dir_complaints.c - checks complaints against the server's term, and forwards them. */
#include "dir_complaints.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "dir_presence.h"

/* NULL unless MEMBER could take over in that term. */
static struct server *find_relievable(struct directory *d, struct bytes name, uint64_t epoch, struct bytes member)
{
	struct server *server = node_table_server(&d->nodes, name, false);

	if (server == NULL || server->is_foreign || server->epoch != epoch || server_awaits_members(server))
		return NULL;
	return term_has_member(bytes_of(server->in_sync), member) && !bytes_equal_str(member, server->master) ? server
	                                                                                                      : NULL;
}

bool dir_complaints_announce(struct directory *d, struct complaint c)
{
	struct buffer line = { 0 };

	if (find_relievable(d, c.server, c.epoch, c.partner) == NULL)
		return false;
	/* The requests may be waiting for this directory. A master would also stop serving while its successor's term
	 * waits to be written. */
	if (c.is_silent && d->writer != NULL && dir_writer_is_late(d->writer))
		return false;
	c.frontends = 0;
	MAP_EACH (entry, &d->nodes.fronts)
		c.frontends += ((const struct node *)entry.value)->session != 0;
	complaint_write(&line, &c);
	dir_tell_watchers_from(d, DIR_LEVEL_MOVES, buffer_bytes(&line));
	buffer_fini(&line);
	return true;
}

void dir_complaints_receive(struct dir_session *s, const struct mupdate_line *line)
{
	struct complaint c;

	if (!complaint_read(line, &c)) {
		dir_answer(s, line->tag, "BAD", "an argument is not a number");
		return;
	}
	c.frontend = bytes_of(s->front);
	if (s->front == NULL) {
		dir_answer(s, line->tag, "NO", "only a registered frontend may report that");
	} else if (!dir_complaints_announce(s->dir, c)) {
		dir_answer(s, line->tag, "NO", "that member cannot take over in that term, or not now");
	} else {
		dir_presence_complain(s->dir, &c);
		dir_answer(s, line->tag, "OK", "passed on");
	}
}

void dir_complaints_relieve(struct dir_session *s, const struct mupdate_line *line)
{
	struct server *server = NULL;
	uint64_t epoch;

	if (s->has_joined && bytes_to_u64(line->args[0], UINT64_MAX, &epoch))
		server = find_relievable(s->dir, bytes_of(s->server), epoch, bytes_of(s->member));
	if (server == NULL)
		dir_answer(s, line->tag, "NO", "only an in-sync member of that term may ask");
	else if (!dir_presence_hand_over(s->dir, server, bytes_of(s->member)))
		dir_answer(s, line->tag, "NO", "the master is not connected");
	else
		dir_answer(s, line->tag, "OK", "passed on");
}

static const char *relief_reason_text(struct bytes reason)
{
	if (bytes_equal_str(reason, "unserved"))
		return "it did not serve its users";
	if (bytes_equal_str(reason, "no_room"))
		return "its disk was nearly full";
	if (bytes_equal_str(reason, "slow"))
		return "it was slow";
	return "it had a fault";
}

void dir_complaints_note_relief(struct dir_session *s, const struct mupdate_line *line)
{
	struct server *server = s->has_joined ? node_table_server(&s->dir->nodes, bytes_of(s->server), false) : NULL;
	const struct member *former;
	uint64_t epoch;

	if (server == NULL || strcmp(server->master, s->member) != 0) {
		dir_answer(s, line->tag, "NO", "only the master may report that");
		return;
	}
	former = server_member(server, line->args[1], false);
	if (former == NULL || !bytes_to_u64(line->args[0], server->epoch, &epoch)) {
		dir_answer(s, line->tag, "NO", "the server has no such term or member");
		return;
	}
	free(server->relief);
	server->relief = must_printf("%s has lost the role to %s because %s", former->node.name, s->member,
	                             relief_reason_text(line->args[2]));
	server->relief_epoch = epoch;
	dir_status_changed(s->dir);
	dir_answer(s, line->tag, "OK", "noted");
}
