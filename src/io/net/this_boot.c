/* this_boot.c - containers can share the kernel's boot id, so the name also has the host's. */
#include "this_boot.h"

#include <sys/utsname.h>

#include "file.h"

#define MAX_BOOT_ID 64

bool this_boot_name(struct buffer *to, struct fault *why)
{
	struct utsname host = { 0 };
	struct buffer id = { 0 };
	const bool ok = file_read_all("/proc/sys/kernel/random/boot_id", MAX_BOOT_ID, &id, NULL, why);

	(void)uname(&host);
	buffer_addf(to, "%.*s/", BYTES_FMT(bytes_trim(buffer_bytes(&id))));
	buffer_add_hex(to, bytes_of(host.nodename));
	buffer_fini(&id);
	return ok;
}
