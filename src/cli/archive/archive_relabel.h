/* archive_relabel.h - makes all members check an archive whose content may have been replaced. */
#ifndef ROOST_CLI_ARCHIVE_RELABEL_H
#define ROOST_CLI_ARCHIVE_RELABEL_H

#include "archive.h"

/* As archive_renew_label(), and notify the running members. If that is not possible, a warning is printed. */
bool archive_relabel(struct archive *archive, uint64_t site, struct fault *why);

#endif
