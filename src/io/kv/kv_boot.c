/* kv_boot.c - the boot id is Linux's own, and another after every start. Where it cannot be read (a chroot without
 * /proc, systemd's ProcSubset=pid) nobody knows whether the machine has lost power since, and only a clean end counts.
 */
#include "kv_boot.h"

#include <stdatomic.h>

#include "file.h"
#include "log.h"

#define BOOT_ID "/proc/sys/kernel/random/boot_id"
#define CHECKSUMS_PREFIX "checksums "

/* False, and it is told once: it cannot be read. */
static bool boot_id(struct buffer *b)
{
	static atomic_bool is_told;
	struct fault why;

	if (file_read_all(BOOT_ID, 256, b, NULL, &why))
		return true;
	if (!atomic_exchange(&is_told, true))
		log_event(LOG_WARNING, "kv.boot.unknown", LOG_FAULT(&why));
	return false;
}

static bool write_boot_mark(const char *path, const char *prefix, bool is_clean, struct fault *why)
{
	struct buffer b = { 0 };
	bool ok;

	buffer_add_str(&b, prefix);
	if (is_clean)
		buffer_add_str(&b, "clean");
	else if (!boot_id(&b))
		buffer_add_str(&b, "unknown");
	ok = file_replace(path, buffer_bytes(&b), 0600, why);
	buffer_fini(&b);
	return ok;
}

bool kv_boot_mark(const char *path, bool is_clean, struct fault *why)
{
	return write_boot_mark(path, "", is_clean, why);
}

bool kv_boot_mark_checksums(const char *path, bool is_clean, struct fault *why)
{
	return write_boot_mark(path, CHECKSUMS_PREFIX, is_clean, why);
}

enum kv_boot_state kv_boot_read(const char *path)
{
	struct buffer was = { 0 }, is = { 0 };
	const bool exists = file_read_all(path, 256, &was, NULL, NULL);
	enum kv_boot_state state = KV_BOOT_LOST;

	if (bytes_starts(buffer_bytes(&was), BYTES_LIT(CHECKSUMS_PREFIX)))
		buffer_drop_front(&was, sizeof(CHECKSUMS_PREFIX) - 1);
	if (exists && bytes_equal_str(buffer_bytes(&was), "clean"))
		state = KV_BOOT_CLEAN;
	else if (exists && boot_id(&is) && bytes_equal(buffer_bytes(&was), buffer_bytes(&is)))
		state = KV_BOOT_UNCLOSED;
	buffer_fini(&was);
	buffer_fini(&is);
	return state;
}
