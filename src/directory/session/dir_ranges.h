/* dir_ranges.h - parts of the list, for a frontend that does not have it yet (docs/internals/formats.md, "MUPDATE"). */
#ifndef ROOST_DIRECTORY_DIR_RANGES_H
#define ROOST_DIRECTORY_DIR_RANGES_H

#include "dir_session.h"

/* XRANGE from to max */
void dir_range_of_names(struct dir_session *s, const struct mupdate_line *line);
/* XGRANTS from to max */
void dir_range_of_grants(struct dir_session *s, const struct mupdate_line *line);
/* XGROUPS from */
void dir_range_of_groups(struct dir_session *s, const struct mupdate_line *line);

/* These two are for commands. XPAGE from prefix max choice subject */
void dir_range_of_choice(struct dir_session *s, const struct mupdate_line *line);
/* XLOCATIONS */
void dir_range_of_locations(struct dir_session *s, const struct mupdate_line *line);

#endif
