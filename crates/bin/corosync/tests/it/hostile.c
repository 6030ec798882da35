/* A misbehaving client of libqb and libcpg. */
#include <corosync/cpg.h>
#include <errno.h>
#include <qb/qbipcc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static double now(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

/* Sends every request of a service, truncated and filled with one byte value. */
static void garbage(const char *service)
{
	static const unsigned lengths[] = { 16, 24, 40, 200, 7000 };
	char body[7000];
	for (int id = 0; id < 24; id++) {
		/* Skips the shutdown request, which would be valid. */
		if (strcmp(service, "cfg") == 0 && id == 3)
			continue;
		for (int fill = 0; fill < 256; fill += 255) {
			qb_ipcc_connection_t *c = qb_ipcc_connect(service, 8192);
			if (c == NULL) {
				perror(service);
				exit(1);
			}
			for (unsigned i = 0; i < 5; i++) {
				struct qb_ipc_request_header *header = (void *)body;
				memset(body, fill, sizeof(body));
				header->id = id;
				header->size = lengths[i];
				qb_ipcc_send(c, body, lengths[i]);
			}
			qb_ipcc_disconnect(c);
		}
	}
}

static void delivered(cpg_handle_t h, const struct cpg_name *g, uint32_t n, uint32_t p, void *m, size_t l)
{
	(void)h, (void)g, (void)n, (void)p, (void)m, (void)l;
}

static cpg_handle_t join(void)
{
	static cpg_callbacks_t callbacks = { .cpg_deliver_fn = delivered };
	struct cpg_name group = { .length = 5, .value = "flood" };
	cpg_handle_t handle;
	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &group) != CS_OK) {
		fprintf(stderr, "no group\n");
		exit(1);
	}
	return handle;
}

/* Floods a group that has a member which does not read. */
static void flood(int count)
{
	static char text[8192];
	struct iovec part = { .iov_base = text, .iov_len = sizeof(text) };
	cpg_handle_t handle = join();
	double end = now() + 60;
	int sent = 0;
	while (sent < count) {
		cs_error_t error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
		if (error == CS_OK)
			sent++;
		else if (error != CS_ERR_TRY_AGAIN) {
			fprintf(stderr, "error %d after %d\n", error, sent);
			exit(1);
		}
		cpg_dispatch(handle, CS_DISPATCH_ALL);
		if (now() > end) {
			fprintf(stderr, "stalled after %d\n", sent);
			exit(1);
		}
	}
}

int main(int argc, char **argv)
{
	if (argc > 2 && strcmp(argv[1], "garbage") == 0) {
		for (int i = 2; i < argc; i++)
			garbage(argv[i]);
	} else if (argc > 1 && strcmp(argv[1], "deaf") == 0) {
		join();
		puts("joined");
		fflush(stdout);
		pause();
	} else if (argc > 2 && strcmp(argv[1], "flood") == 0) {
		flood(atoi(argv[2]));
	}
	return 0;
}
