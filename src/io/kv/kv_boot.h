/* kv_boot.h - a mark that records how an LMDB file without syncs was left: the kernel's boot id while the file is in
 * use, or "clean" after an orderly stop. */
#ifndef ROOST_KV_BOOT_H
#define ROOST_KV_BOOT_H

#include "fault.h"

/* Make the mark; IS_CLEAN: all is synced, and nothing will be written until it is rebuilt. */
bool kv_boot_mark(const char *path, bool is_clean, struct fault *why);
/* The same in a form that earlier releases do not trust, so that they rebuild a file with checksums. */
bool kv_boot_mark_checksums(const char *path, bool is_clean, struct fault *why);

enum kv_boot_state {
	KV_BOOT_LOST,     /* there is no mark, or the host has restarted while the file was open */
	KV_BOOT_UNCLOSED, /* left open in this boot. If its volume has dropped out, any page may be outdated */
	KV_BOOT_CLEAN,
};
enum kv_boot_state kv_boot_read(const char *path);

#endif
