/* queue_link.c - a request ends when its sender shuts down the connection, and so does the response. */
#include "queue_link.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "local_socket.h"

#define QUEUE_CONNECT_MS 1000
#define QUEUE_CANCEL_MS 200
#define QUEUE_READ_SIZE 65536

int queue_link_open(const struct config *config, const struct queue_request *r, struct fault *why)
{
	const char *path = config_string(config, "queue_socket");
	const int fd = local_connect(path, SOCK_STREAM, QUEUE_CONNECT_MS);
	struct buffer text = { 0 };

	if (fd < 0) {
		(void)fault_set(why, FAULT_TRANSIENT, "the queue service does not listen at %s", path);
		return -1;
	}
	queue_request_write(&text, r);
	/* If this fails, the service refuses the incomplete request, or it has already sent its reason. */
	(void)send(fd, text.p, text.n, MSG_NOSIGNAL);
	(void)shutdown(fd, SHUT_WR);
	buffer_fini(&text);
	return fd;
}

bool queue_link_ask(const struct config *config, const struct queue_request *r, const atomic_bool *is_cancelled,
                    struct buffer *response, struct fault *why)
{
	const uint64_t deadline_ms = clock_mono_ms() + QUEUE_TIMEOUT_S * 1000;
	int fd = queue_link_open(config, r, why);

	if (fd < 0)
		return false;
	while (!*is_cancelled && clock_mono_ms() < deadline_ms && response->n < QUEUE_MAX_RESPONSE) {
		ssize_t n;

		if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, QUEUE_CANCEL_MS) <= 0)
			continue;
		if ((n = read(fd, buffer_reserve(response, QUEUE_READ_SIZE), QUEUE_READ_SIZE)) <= 0)
			break;
		response->n += (size_t)n;
	}
	file_close(&fd);
	return bytes_ends(buffer_bytes(response), BYTES_LIT("}\n")) ||
	       fault_set(why, FAULT_TRANSIENT, "the queue service did not answer, so the result is unknown");
}
