stonith_admin -R f -a fence_test -o 2nd=b -o 'ip =a' -o pcmk_host_list=n1
stonith_admin -F n1 -t 10
cat /tmp/told
