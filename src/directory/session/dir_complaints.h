/* dir_complaints.h - passes frontends' complaints about a master to its partners and to the other frontends. The
 * directory neither stores nor judges them. */
#ifndef ROOST_DIRECTORY_DIR_COMPLAINTS_H
#define ROOST_DIRECTORY_DIR_COMPLAINTS_H

#include "complaint_line.h"
#include "dir_session.h"

/* XUNSERVED or XVOTE server epoch partner symptom [kinds age] */
void dir_complaints_receive(struct dir_session *s, const struct mupdate_line *line);
/* Send C to this mupdate server's watchers. False: it does not fit the server's term. */
bool dir_complaints_announce(struct directory *d, struct complaint c);
/* XRELIEVE epoch: the session's member asks its master for a hand-over. Unlike XPROMOTE, it does not wait for that. */
void dir_complaints_relieve(struct dir_session *s, const struct mupdate_line *line);
/* XRELIEVED epoch former reason: the new master reports why it has replaced one that still ran. */
void dir_complaints_note_relief(struct dir_session *s, const struct mupdate_line *line);

#endif
