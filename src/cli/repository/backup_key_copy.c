/* backup_key_copy.c - `roost backup --confirm-key`. It reads the operator's copy instead of taking their word, because
 * a mistyped or truncated copy would be noticed only after a disaster. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup_key.h"
#include "cluster_backup.h"
#include "file.h"
#include "installed.h"
#include "keyring.h"
#include "public_seal.h"
#include "registry_remote.h"

static bool read_newest_key(const char *path, uint64_t *id_r, struct fault *why)
{
	struct keyring *keys = keyring_open(path, false, why);

	if (keys == NULL)
		return false;
	*id_r = keyring_newest(keys);
	keyring_close(&keys);
	return true;
}

/* A keyring reads only regular files. */
static bool read_newest_key_of_input(uint64_t *id_r, struct fault *why)
{
	char text[KEY_FILE_SIZE_MAX], path[32];
	const size_t size = fread(text, 1, sizeof(text), stdin);
	int fd = memfd_create("key", MFD_CLOEXEC);
	bool ok = (fd >= 0 && write(fd, text, size) == (ssize_t)size) ||
	          fault_errno(why, FAULT_OPERATOR, errno, "cannot read standard input");

	explicit_bzero(text, size);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	ok = ok && (read_newest_key(path, id_r, &(struct fault){ 0 }) ||
	            fault_set(why, FAULT_CLIENT,
	                      "standard input is not a key file, with 64 hexadecimal digits on each line"));
	file_close(&fd);
	return ok;
}

static bool is_same_file(const char *copy, const char *original)
{
	struct stat a, b;

	return (strcmp(copy, "-") == 0 ? fstat(STDIN_FILENO, &a) : stat(copy, &a)) == 0 && stat(original, &b) == 0 &&
	       a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

struct key_copy {
	enum backup_key_kind kind;
	uint64_t id;
};

/* registry_update_fn. */
static bool record_key_copy(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct key_copy *key = arg;

	backup_key_confirm(t, key->kind, key->id);
	return true;
}

static bool check_is_copy(const char *copy, const char *original, struct fault *why)
{
	return !is_same_file(copy, original) ||
	       fault_set(why, FAULT_CLIENT, "that is %s itself; give the copy that you keep outside the cluster",
	                 original);
}

bool cluster_backup_confirm_key(const struct config *c, const char *copy, struct fault *why)
{
	const char *original = config_string(c, "archive_key_file");
	struct public_key recovery;
	const bool has_recovery = public_key_parse(bytes_of(config_string(c, "backup_public_key")), &recovery);
	struct key_copy key = { .kind = BACKUP_KEY_MAIN };
	uint64_t newest = 0;

	if (original == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "no daemon of this host has archive_key_file; run this on a host that makes backups");
	if (!check_is_copy(copy, original, why) || !check_is_copy(copy, INSTALLED_RECOVERY_KEY, why) ||
	    !read_newest_key(original, &newest, why) ||
	    !(strcmp(copy, "-") == 0 ? read_newest_key_of_input(&key.id, why) : read_newest_key(copy, &key.id, why)))
		return false;
	if (has_recovery && recovery.id == newest)
		return config_fault(
			c, "backup_public_key", why,
			"belongs to archive_key_file, which the daemons can read; make a separate recovery key");
	if (has_recovery && key.id == recovery.id)
		key.kind = BACKUP_KEY_RECOVERY;
	else if (key.id != newest)
		return fault_set(why, FAULT_CLIENT,
		                 "the copy does not begin with the newest key of %s%s; copy that file again", original,
		                 has_recovery ? " or with the recovery key" : "");
	if (!registry_remote_once(c, record_key_copy, &key, why))
		return false;
	(void)printf("The copy has the %s.\n", key.kind == BACKUP_KEY_MAIN ? "key of the backups" : "recovery key");
	return true;
}
