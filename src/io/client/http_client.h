/* http_client.h - the HTTP client. Its calls block, so they are for tools and worker threads, never for an event loop.
 *
 * A request with only a URL is a GET over http or https that uses no proxy, follows no redirect, verifies the server
 * (client_tls.h), and is limited to two minutes and 1 MiB. Every request names Roost in User-Agent. A client keeps its
 * connections open between requests, and is used by one thread at a time. */
#ifndef ROOST_CLIENT_HTTP_CLIENT_H
#define ROOST_CLIENT_HTTP_CLIENT_H

#include "buffer.h"
#include "client_tls.h"
#include "fault.h"

struct ip_address;

#define HTTP_MAX_HEADERS 10
#define HTTP_DETAIL_SIZE 256

/* All pointers are borrowed until the call returns. */
struct http_request {
	const char *url;
	const char *headers[HTTP_MAX_HEADERS]; /* "Name: value"; unused ones are NULL */
	const char *user, *password;           /* for Basic authentication; NULL: none */
	struct client_tls tls;
	/* HOST:PORT. If set, the client first sends CONNECT with this target to the URL's own host and port, in plain
	 * text. This starts TLS on a port that otherwise serves plain HTTP. */
	const char *tunnel;
	const char *unix_socket; /* connect to this path instead of the URL's host; NULL: do not */
	/* The host belongs to the cluster. host_lookup_wait() resolves its name before the time-outs begin. Not for
	 * http_client_start(). */
	bool is_in_cluster;

	const char *method; /* NULL: GET, or POST with IS_POST */
	bool is_post;       /* BODY is sent */
	struct bytes body;
	bool is_never_repeated;  /* do not send the body again if a reused connection closes without a response */
	bool waits_for_continue; /* send the body only after "100 Continue" */
	bool avoids_http2;       /* use HTTP/1.1, whose connection also ends with a request that times out */
	bool closes_connection;  /* do not keep the connection for later requests */

	uint64_t timeout_ms;         /* for the complete exchange; with ON_BODY only for connecting */
	uint64_t connect_timeout_ms; /* 0: as TIMEOUT_MS */
	size_t max_body;             /* bytes of the response's body; 0: 1 MiB */
	bool truncates_body;         /* the excess is discarded, instead of failing the request */
	/* If set, receives the body as it arrives, without a limit on size or time. False cancels the request. */
	bool (*on_body)(void *arg, struct bytes data);
	/* If set, is called after all activity and at least every CHECK_MS (0: 1,000). True cancels the request. */
	bool (*is_cancelled)(void *arg);
	/* If set, replaces TIMEOUT_MS after connecting. It is called like IS_CANCELLED, with the number of bytes of
	 * both bodies that were transferred so far. */
	bool (*is_overdue)(void *arg, uint64_t transferred);
	/* If set, is asked before each new connection, with the address that the host's name has resolved to. */
	bool (*may_connect)(void *arg, const struct ip_address *address);
	unsigned check_ms;
	void *arg;
};

enum http_result {
	HTTP_ANSWERED,  /* there is a complete response, with any status */
	HTTP_NOT_SENT,  /* connecting or TLS failed, so the server has not received the request */
	HTTP_UNTRUSTED, /* the same, because the server's certificate was rejected */
	HTTP_TOO_LARGE, /* the body exceeds max_body */
	HTTP_CANCELLED,
	HTTP_TIMED_OUT,
	HTTP_FAILED,
};

struct http_response {
	enum http_result result;
	bool is_unresolved;            /* with HTTP_NOT_SENT: the lookup of the host's name has failed */
	long status;                   /* with HTTP_ANSWERED */
	long tunnel_status;            /* of the response to CONNECT; 0: none */
	struct buffer head;            /* for http_head_field() */
	struct buffer body;            /* as far as it was received */
	uint64_t retry_after_s;        /* 0: the server did not ask for a delay */
	const char *error;             /* unless HTTP_ANSWERED: a fixed text, which contains nothing of the URL */
	char detail[HTTP_DETAIL_SIZE]; /* the same with particulars, such as host and port */
};

struct http_client;

/* Never fails: if libcurl cannot be used, each request does. */
struct http_client *http_client_new(void);
/* Sets *C to NULL; NULL is allowed. */
void http_client_free(struct http_client **c);
/* Cancel the running requests and all later ones. Any thread. */
void http_client_cancel(struct http_client *c);

/* Send REQUEST and wait for the response. C may be NULL for a single request. Returns whether the result is
 * HTTP_ANSWERED; in either case the caller calls http_response_fini(). */
bool http_client_send(struct http_client *c, const struct http_request *request, struct http_response *response_r);
/* The same for COUNT requests, up to 128 of them concurrently. */
void http_client_send_all(struct http_client *c, const struct http_request *requests, struct http_response *responses_r,
                          size_t count);
/* For requests that must not wait for each other: begin one. Both arguments are borrowed until http_client_wait() has
 * returned the response, which must happen before C is freed. IS_CANCELLED and IS_OVERDUE are not used. */
void http_client_start(struct http_client *c, const struct http_request *request, struct http_response *response_r);
/* Let those requests proceed, and return the response of one that has ended. NULL after at most a second, and soon
 * after http_client_wake(), which any thread may call. */
struct http_response *http_client_wait(struct http_client *c);
void http_client_wake(struct http_client *c);
void http_response_fini(struct http_response *r);

struct http_url {
	bool is_private;      /* a request cannot be read on the network: it uses TLS, or stays on this host */
	bool has_credentials; /* the URL contains a user name or a password */
};
/* Parse URL as a request would. Returns false, with *URL_R zeroed, unless it is an http or https URL with a host. */
bool http_url_parse(const char *url, struct http_url *url_r);
/* A new string with the scheme, the host, and any port but the default, in lower case. NULL: URL is malformed. */
char *http_url_origin(const char *url);

/* Load libcurl now instead of at the first request. WHY may be NULL. */
bool http_client_load(struct fault *why);

#endif
