stonith_admin -R f1 -a fence_test -o does=many
stonith_admin -l n9999
stonith_admin -l n10001
stonith_admin -F n77 -t 10
stonith_admin -R f1 -a fence_test -o does=noise
stonith_admin -l n2
stonith_admin -l n3
stonith_admin -R f1 -a fence_test -o pcmk_host_check=bogus -o pcmk_host_list=n1
stonith_admin -l n1
stonith_admin -l n2
stonith_admin -R f1 -a fence_test -o pcmk_host_check=static-list
stonith_admin -l n1
stonith_admin -R f1 -a fence_test -o pcmk_host_check=status
stonith_admin -l n1
stonith_admin -l n3
stonith_admin -R f1 -a fence_test -o 'pcmk_host_map=n1:;:p;;n2=p2 n4:p4,p5'
stonith_admin -l n1
stonith_admin -l n2
stonith_admin -l n4
stonith_admin -F n4 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1 -o pcmk_off_timeout=3s -o does=hang -o pcmk_off_retries=1
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_nowhere -o pcmk_host_list=n1
stonith_admin -F n1 -t 3
stonith_admin -R f1 -a fence_test -o pcmk_host_argument=node -o pcmk_host_list=n1
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_host_argument=none -o pcmk_host_list=n1 -o plug=always
stonith_admin -F n1 -t 10
sort /tmp/told | uniq
