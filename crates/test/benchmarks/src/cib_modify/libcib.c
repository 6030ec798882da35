/* Pacemaker's side of the benchmark: one change of the configuration and one of
 * the status on one CIB, several times, in process, as its CIB manager
 * executes them; prints the best CPU time of each in microseconds. The functions are
 * those that libcib exports to the daemon, in 2.1.5's form. */
#include <libxml/tree.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

typedef int operation_fn(const char *, int, const char *, xmlNode *, xmlNode *, xmlNode *,
                         xmlNode **, xmlNode **);
typedef operation_fn *operation;

extern void crm_xml_init(void);
extern xmlNode *filename2xml(const char *);
extern xmlNode *string2xml(const char *);
extern xmlNode *create_xml_node(xmlNode *, const char *);
extern void free_xml(xmlNode *);
extern operation_fn cib_process_modify;
extern int cib_perform_op(const char *, int, operation *, int, const char *, xmlNode *,
                          xmlNode *, int, int *, xmlNode *, xmlNode **, xmlNode **, xmlNode **);

/* The manager changes the status in place. */
#define ZERO_COPY 0x4000

static double cpu_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return now.tv_sec * 1e6 + now.tv_nsec / 1e3;
}

static double change(xmlNode **cib, const char *section, const char *format, int options,
                     int round)
{
    char text[1000];
    operation modify = cib_process_modify;
    int changed = 0;
    double start;
    xmlNode *input, *result = NULL, *diff = NULL, *output = NULL;
    xmlNode *request = create_xml_node(NULL, "cib_command");

    snprintf(text, sizeof(text), format, round);
    input = string2xml(text);
    xmlSetProp(request, BAD_CAST "src", BAD_CAST "node01");
    start = cpu_us();
    if (cib_perform_op("cib_modify", options, &modify, 0, section, request, input, 1,
                       &changed, *cib, &result, &diff, &output) != 0 || diff == NULL) {
        fprintf(stderr, "%s was refused\n", text);
        exit(1);
    }
    if (result != *cib) {
        free_xml(*cib);
        *cib = result;
    }
    start = cpu_us() - start;
    free_xml(diff);
    free_xml(input);
    free_xml(request);
    return start;
}

int main(int argc, char **argv)
{
    int rounds = argc > 2 ? atoi(argv[2]) : 10;
    xmlNode *cib;

    crm_xml_init();
    cib = filename2xml(argv[1]);
    for (int part = 0; part < 2; part++) {
        double best = 1e18;

        for (int round = 1; round <= rounds; round++) {
            double used = part == 0
                ? change(&cib, "resources", argv[3], 0, round)
                : change(&cib, "status", argv[4], ZERO_COPY, round);

            best = used < best ? used : best;
        }
        printf("%.1f\n", best);
    }
    return 0;
}
