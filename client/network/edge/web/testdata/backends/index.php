<?php
// A front controller. It looks for the path where PHP frameworks do.
$path = $_SERVER['HTTP_X_ORIGINAL_URL'] ?? $_SERVER['HTTP_X_REWRITE_URL'] ?? $_SERVER['PATH_INFO']
    ?? urldecode((string) parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH));
echo preg_match('~^/*(admin|api/staff)(/|$)~i', trim($path)) ? 'restricted' : 'open', ' page';
