/* backup_scan.h - finds the entries of a damaged base. It relies on nothing but the entries' own checksums, so it also
 * reads segments whose headers or tables are lost. */
#ifndef ROOST_STORE_BACKUP_BACKUP_SCAN_H
#define ROOST_STORE_BACKUP_BACKUP_SCAN_H

#include "buffer.h"
#include "entry.h"

struct backup_scan {
	/* The current entry, which is valid until the next one is read. Its head is intact. With IS_DAMAGED its body
	 * was not, and it has been made a placeholder. */
	lsn_t lsn; /* 0: there are no more */
	struct entry entry;
	struct buffer raw;
	bool is_damaged;

	/* Private. */
	char *base;
	lsn_t *segments; /* their first LSNs, the newest first */
	size_t left;     /* segments that have not been loaded */
	struct buffer file;
	size_t offset;
	struct arena arena;
};

/* Begin with the first entry in the directory BASE. False with WHY. The caller closes SCAN in either case. */
bool backup_scan_open(struct backup_scan *scan, const char *base, struct fault *why);
/* Advance to the first entry from LSN on. */
void backup_scan_seek(struct backup_scan *scan, lsn_t lsn);
void backup_scan_close(struct backup_scan *scan);

#endif
