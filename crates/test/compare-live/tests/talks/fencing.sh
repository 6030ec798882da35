stonith_admin -F n1 -t 5
stonith_admin -R f1 -a fence_test -o 'pcmk_host_map=n1:p1;n2:p2' -o pcmk_off_action=cut
stonith_admin -F n1 -t 10
stonith_admin -B n2 -t 10
stonith_admin -U n1 -t 10
stonith_admin -F n3 -t 5
stonith_admin -F n1 -t 10 --output-as=xml
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1 -o does=fail
stonith_admin -F n1 -t 5
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1 -o does=once
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1 -o does=hang
stonith_admin -F n1 -t 2
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1 -o does=die -o pcmk_off_retries=1
stonith_admin -F n1 -t 5
stonith_admin -R f1 -a fence_test -o pcmk_host_check=none -o does=odd -o pcmk_off_retries=0
stonith_admin -F n9 -t 5
sort /tmp/told | uniq
