/* conversion_stage.c - the stage is the content of the file `converted`. The mupdate server locks the file `owner`; the
 * lock names its process and cannot outlive it. */
#include "conversion_stage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "conversion_copy.h"
#include "dir_etcd.h"
#include "file.h"

#define STAGE_FILE "converted"
#define OWNER_FILE "owner"
#define DONE_TEXT "done\n"

static char *path_in_store(const struct config *c, const char *name)
{
	char *store = dir_store_path(c), *path = must_printf("%s/%s", store, name);

	free(store);
	return path;
}

enum conversion_stage conversion_stage(const struct config *c)
{
	char *path = path_in_store(c, STAGE_FILE), *data = path_in_store(c, "data.mdb");
	enum conversion_stage stage = STAGE_CLOSED;
	struct buffer text = { 0 };
	int error;

	if (file_read_all(path, 64, &text, &error, NULL)) {
		if (bytes_equal_str(buffer_bytes(&text), DONE_TEXT))
			stage = STAGE_DONE;
	} else if (error == ENOENT) {
		stage = access(data, F_OK) == 0 ? STAGE_PENDING : STAGE_NO_STORE;
	}
	buffer_fini(&text);
	free(data);
	free(path);
	return stage;
}

bool conversion_set_stage(const struct config *c, enum conversion_stage stage, struct fault *why)
{
	char *path = path_in_store(c, STAGE_FILE);
	const bool ok = file_replace(path, bytes_of(stage == STAGE_DONE ? DONE_TEXT : "closed\n"), 0600, why);

	free(path);
	return ok;
}

bool conversion_is_pending(const struct config *c)
{
	return strcmp(config_string(c, "directory_conversion"), "source") == 0 &&
	       config_string(c, "configdirectory") != NULL && conversion_stage(c) == STAGE_PENDING;
}

bool conversion_catch_up(const struct config *c, struct fault *why)
{
	struct fault ignored;
	struct etcd *etcd = conversion_is_pending(c) ? dir_etcd_client(c, &ignored) : NULL;
	bool is_converted = false;

	if (etcd != NULL)
		(void)conversion_is_committed(c, etcd, &is_converted, &ignored);
	etcd_close(&etcd);
	return !is_converted || conversion_set_stage(c, STAGE_DONE, why);
}

bool conversion_claim_store(const struct config *c, int *fd_r, struct fault *why)
{
	const struct flock lock = { .l_type = F_WRLCK };
	char *store = dir_store_path(c), *path = path_in_store(c, OWNER_FILE);
	const bool ok = conversion_stage(c) == STAGE_PENDING ||
	                fault_set(why, FAULT_OPERATOR,
	                          "%s: was converted to etcd, and is out of date; set directory_store: etcd", store);

	/* Only a conversion needs the owner, so a full disk must not prevent the start. */
	*fd_r = ok ? file_open(path, O_RDWR | O_CREAT, 0600, NULL) : -1;
	if (*fd_r >= 0)
		(void)fcntl(*fd_r, F_SETLK, &lock);
	free(path);
	free(store);
	return ok;
}

pid_t conversion_store_owner(const struct config *c)
{
	struct flock lock = { .l_type = F_WRLCK };
	char *path = path_in_store(c, OWNER_FILE);
	int fd = file_open(path, O_RDONLY, 0, NULL);
	const bool is_owned = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK && lock.l_pid > 0;

	file_close(&fd);
	free(path);
	return is_owned ? lock.l_pid : 0;
}

bool dir_store_is_etcd(const struct config *c)
{
	return strcmp(config_string(c, "directory_store"), "etcd") == 0 && !conversion_is_pending(c);
}

char *dir_store_path(const struct config *c)
{
	return must_printf("%s/directory", config_string(c, "configdirectory"));
}
